// Writes a debit and a credit in one transaction.
package main

import (
	"cmp"
	"context"
	"errors"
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
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.TransactionalID("transfers"))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	debit := &kgo.Record{Topic: "debits", Key: []byte("ada"), Value: []byte("10")}
	credit := &kgo.Record{Topic: "credits", Key: []byte("bob"), Value: []byte("10")}
	if err := client.ProduceSync(ctx, debit, credit).FirstErr(); err != nil {
		return errors.Join(err, client.EndTransaction(ctx, kgo.TryAbort))
	}
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	fmt.Println("committed")
	return nil
}
