// The maintenance suite's writers for sarama and franz-go. tests/maintenance/writer.py describes the arguments and the output.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	client     = os.Args[1]
	brokers    = strings.Split(os.Args[2], ",")
	clientID   = os.Args[3]
	topic      = os.Args[4]
	partitions = must(strconv.Atoi(os.Args[5]))
	rate       = must(strconv.Atoi(os.Args[6]))
	tick       = time.Duration(must(strconv.Atoi(os.Args[7]))) * time.Millisecond
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// Calls send for each record when it is due, until the input ends.
func pace(send func(number int, partition int32, value []byte)) {
	input, end := context.WithCancel(context.Background())
	go func() {
		must(io.ReadAll(os.Stdin))
		end()
	}()
	began := time.Now()
	sent := 0
	for input.Err() == nil {
		for due := min(int(time.Since(began).Seconds()*float64(rate)), sent+rate); sent < due; sent++ {
			send(sent, int32(sent%partitions), fmt.Appendf(nil, "%0100d", sent))
		}
		time.Sleep(tick)
	}
	fmt.Println("sent", sent)
}

func withSarama() {
	config := sarama.NewConfig()
	config.ClientID = clientID
	config.Producer.Partitioner = sarama.NewManualPartitioner
	producer := must(sarama.NewAsyncProducer(brokers, config))
	go func() {
		pace(func(number int, partition int32, value []byte) {
			producer.Input() <- &sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.ByteEncoder(value), Metadata: number}
		})
		producer.AsyncClose()
	}()
	for failure := range producer.Errors() {
		fmt.Println("failed", failure.Msg.Metadata, failure.Err)
	}
}

func withFranz() {
	producer := must(kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ClientID(clientID), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer producer.Close()
	pace(func(number int, partition int32, value []byte) {
		producer.Produce(context.Background(), &kgo.Record{Topic: topic, Partition: partition, Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				fmt.Println("failed", number, err)
			}
		})
	})
	if err := producer.Flush(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func main() {
	if client == "sarama" {
		withSarama()
	} else {
		withFranz()
	}
}
