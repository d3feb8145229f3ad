// Writes one record to the topic purchases.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

var brokers = strings.Split(cmp.Or(os.Getenv("WEIR_BOOTSTRAP"), "localhost:9092"), ",")

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	if err != nil {
		return err
	}
	defer client.Close()
	record := &kgo.Record{Topic: "purchases", Key: []byte("ada"), Value: []byte("tea")}
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	fmt.Println("wrote offset", record.Offset)
	return nil
}
