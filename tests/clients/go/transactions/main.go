// Runs the steps of tests/transactions/test_late_requests.py with the client that its first argument names.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

type producer struct {
	begin, commit, abort func() error
	send                 func(partition int32, value string) error
}

func withSarama(bootstrap, topic string) (producer, error) {
	config := sarama.NewConfig()
	config.Producer.Transaction.ID = topic
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Net.MaxOpenRequests = 1
	client, err := sarama.NewSyncProducer([]string{bootstrap}, config)
	if err != nil {
		return producer{}, err
	}
	send := func(partition int32, value string) error {
		_, _, err := client.SendMessage(&sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.StringEncoder(value)})
		return err
	}
	return producer{client.BeginTxn, client.CommitTxn, client.AbortTxn, send}, nil
}

func withFranz(bootstrap, topic string) (producer, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.TransactionalID(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return producer{}, err
	}
	ctx := context.Background()
	commit := func() error { return client.EndTransaction(ctx, kgo.TryCommit) }
	abort := func() error { return client.EndTransaction(ctx, kgo.TryAbort) }
	send := func(partition int32, value string) error {
		return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}).FirstErr()
	}
	return producer{client.BeginTransaction, commit, abort, send}, nil
}

func (p producer) run(step string) error {
	switch step {
	case "begin":
		return p.begin()
	case "commit":
		return p.commit()
	case "abort":
		return p.abort()
	}
	var partition int32
	var value string
	if _, err := fmt.Sscanf(step, "send %d %s", &partition, &value); err != nil {
		return err
	}
	return p.send(partition, value)
}

func main() {
	clients := map[string]func(string, string) (producer, error){"sarama": withSarama, "franz-go": withFranz}
	client, err := clients[os.Args[1]](os.Args[2], os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if err := client.run(input.Text()); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("ok")
		}
	}
}
