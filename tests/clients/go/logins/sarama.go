package main

import (
	"errors"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"

	"weir.tests/clients/outcome"
)

var saramaClient = client{"sarama", saramaWrite, saramaRead}

// scramClient is the adapter that sarama leaves to its users.
type scramClient struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

func (c *scramClient) Begin(user, password, authorisationID string) error {
	client, err := c.hash.NewClient(user, password, authorisationID)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}

type fixedToken string

func (token fixedToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(token)}, nil
}

func saramaConfig(as login) *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Retry.Max = 0
	config.Metadata.Retry.Max = 0
	config.Consumer.MaxWaitTime = 100 * time.Millisecond
	config.Net.TLS.Config = as.tls()
	config.Net.TLS.Enable = config.Net.TLS.Config != nil
	login := &config.Net.SASL
	login.Enable, login.Mechanism = as.mechanism != "", sarama.SASLMechanism(as.mechanism)
	login.User, login.Password, login.TokenProvider = as.user, as.secret, fixedToken(as.secret)
	hash := map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}[as.mechanism]
	login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{hash: hash} }
	return config
}

func saramaWrite(as login, topic, value string) (int64, error) {
	producer, err := sarama.NewSyncProducer([]string{as.address()}, saramaConfig(as))
	if err != nil {
		return 0, err
	}
	defer producer.Close()
	_, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
	return offset, err
}

func saramaRead(as login, topic string, offset int64) (string, error) {
	consumer := must(sarama.NewConsumer([]string{as.address()}, saramaConfig(as)))
	defer consumer.Close()
	partition := must(consumer.ConsumePartition(topic, 0, offset))
	defer partition.Close()
	select {
	case message := <-partition.Messages():
		return string(message.Value), nil
	case <-time.After(outcome.Patience):
		return "", errors.New("the record never came")
	}
}
