package main

import (
	"context"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"weir.tests/clients/outcome"
)

var franzGo = client{"franz-go", franzWrite, franzRead}

func franzClient(as login, options ...kgo.Opt) *kgo.Client {
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: as.user, Pass: as.secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: as.user, Pass: as.secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: as.user, Pass: as.secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: as.secret}.AsMechanism(),
		"AWS_MSK_IAM":   aws.Auth{AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: as.secret}.AsManagedStreamingIAMMechanism(),
	}
	if as.mechanism != "" {
		options = append(options, kgo.SASL(mechanisms[as.mechanism]))
	}
	if config := as.tls(); config != nil {
		options = append(options, kgo.DialTLSConfig(config))
	}
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(as.address()))...))
}

func franzWrite(as login, topic, value string) (int64, error) {
	producer := franzClient(as)
	defer producer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), outcome.Patience)
	defer cancel()
	// A producer tries a failed login again and again; a ping reports it.
	if err := producer.Ping(ctx); err != nil {
		return 0, err
	}
	record := &kgo.Record{Topic: topic, Value: []byte(value)}
	err := producer.ProduceSync(ctx, record).FirstErr()
	return record.Offset, err
}

func franzRead(as login, topic string, offset int64) (string, error) {
	consumer := franzClient(as, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), outcome.Patience)
	defer cancel()
	fetches := consumer.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return "", err
	}
	return string(fetches.Records()[0].Value), nil
}
