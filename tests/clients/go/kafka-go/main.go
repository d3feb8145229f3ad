// The driver of segmentio/kafka-go, on compacted topics. Its reader panics at two batches without records in a row, and
// starts over when an answer has no record at all. It has no idempotent producer, so franz-go writes for it there.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir.tests/clients/outcome"
)

const (
	overwritten = "kafka-go-overwritten"
	deleted     = "kafka-go-deleted"
	witness     = "kafka-go-witness"
	// lag is the age from which a record is cleaned. Apache Kafka begins a new segment with a record that is so much later.
	lag = 100 * time.Millisecond
)

var client = &kafka.Client{Addr: kafka.TCP(outcome.Bootstrap()...)}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*outcome.Patience)
	defer cancel()
	outcome.Section("write", func() error { return write(ctx) })
	outcome.Section("clean", func() error { return awaitPasses(ctx) })
	for _, topic := range []string{overwritten, deleted} {
		outcome.Section(topic, func() error { return readTable(ctx, topic, "") })
	}
	outcome.Section("group", func() error { return readTable(ctx, deleted, "kafka-go-group") })
}

func write(ctx context.Context) error {
	request := &kafka.CreateTopicsRequest{}
	for _, topic := range []string{overwritten, deleted, witness} {
		request.Topics = append(request.Topics, kafka.TopicConfig{
			Topic: topic, NumPartitions: 1, ReplicationFactor: 1,
			ConfigEntries: []kafka.ConfigEntry{
				{ConfigName: "cleanup.policy", ConfigValue: "compact"},
				{ConfigName: "min.cleanable.dirty.ratio", ConfigValue: "0"},
				{ConfigName: "max.compaction.lag.ms", ConfigValue: fmt.Sprint(lag.Milliseconds())},
				{ConfigName: "delete.retention.ms", ConfigValue: "1"},
			},
		})
	}
	created, err := client.CreateTopics(ctx, request)
	if err != nil {
		return err
	}
	if err := errors.Join(created.Errors[overwritten], created.Errors[deleted], created.Errors[witness]); err != nil {
		return err
	}
	idempotent, err := kgo.NewClient(kgo.SeedBrokers(outcome.Bootstrap()...), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer idempotent.Close()
	began := time.Now().Add(-time.Minute)
	for at, key := range []string{"name", "price", "price", "price", "other"} {
		record := &kgo.Record{Topic: overwritten, Key: []byte(key), Value: fmt.Append(nil, at), Timestamp: began}
		if key == "other" {
			record.Timestamp = began.Add(2 * lag)
		}
		if err := idempotent.ProduceSync(ctx, record).FirstErr(); err != nil {
			return err
		}
	}
	for at, codec := range []kafka.Compression{0, kafka.Gzip, kafka.Snappy, kafka.Lz4, kafka.Zstd} {
		value := fmt.Append(nil, at)
		own, shared := kafka.Message{Key: []byte(codec.String()), Value: value}, kafka.Message{Key: []byte("gone"), Value: value}
		if err := send(ctx, deleted, codec, own, shared); err != nil {
			return err
		}
	}
	return send(ctx, deleted, 0, kafka.Message{Key: []byte("gone")})
}

// send writes one batch.
func send(ctx context.Context, topic string, codec kafka.Compression, messages ...kafka.Message) error {
	writer := &kafka.Writer{
		Addr: client.Addr, Topic: topic, RequiredAcks: kafka.RequireAll, Compression: codec, BatchSize: len(messages),
		// It repeats a request to a partition without a leader, which a new one may be.
		AllowAutoTopicCreation: true,
	}
	return errors.Join(writer.WriteMessages(ctx, messages...), writer.Close())
}

// awaitPasses returns when the cleaner has had the time to remove a tombstone of the other topics: it has removed two later
// ones in turn. Apache Kafka cleans only a log that is written to.
func awaitPasses(ctx context.Context) error {
	for _, key := range []string{"first", "second"} {
		if err := send(ctx, witness, 0, kafka.Message{Key: []byte(key)}); err != nil {
			return err
		}
		for isThere := true; isThere; {
			time.Sleep(2 * lag)
			if err := send(ctx, witness, 0, kafka.Message{Key: []byte("tick"), Value: []byte("tock")}); err != nil {
				return err
			}
			messages, err := readToEnd(ctx, witness, "")
			if err != nil {
				return err
			}
			isThere = slices.ContainsFunc(messages, func(message kafka.Message) bool { return string(message.Key) == key })
		}
	}
	return nil
}

// readToEnd reads until it has seen the record before the end offset, as a loader of a table does.
func readToEnd(ctx context.Context, topic string, group string) ([]kafka.Message, error) {
	config := kafka.ReaderConfig{Brokers: outcome.Bootstrap(), Topic: topic, GroupID: group, MaxWait: lag}
	reader := kafka.NewReader(config)
	defer reader.Close()
	var messages []kafka.Message
	for {
		message, err := reader.ReadMessage(ctx)
		if err != nil {
			return nil, err
		}
		if len(messages) > 0 && message.Offset <= messages[len(messages)-1].Offset {
			return nil, fmt.Errorf("offset %d comes again", message.Offset)
		}
		messages = append(messages, message)
		if message.Offset == message.HighWaterMark-1 {
			return messages, nil
		}
	}
}

func readTable(ctx context.Context, topic string, group string) error {
	messages, err := readToEnd(ctx, topic, group)
	if err != nil {
		return err
	}
	var rows []string
	for _, message := range messages {
		rows = slices.DeleteFunc(rows, func(row string) bool { return strings.HasPrefix(row, string(message.Key)+":") })
		if message.Value != nil {
			rows = append(rows, fmt.Sprintf("%s:%s@%d", message.Key, message.Value, message.Offset))
		}
	}
	outcome.Line("table."+cmp.Or(group, topic), "%v up to offset %d", rows, messages[len(messages)-1].Offset)
	return nil
}
