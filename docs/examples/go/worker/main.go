// Works on the queue photos, until Ctrl-C. A job is the number of a photo.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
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
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()

	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ShareGroup("photos"), kgo.ConsumeTopics("photos"))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, job := range fetches.Records() {
			photo, err := strconv.Atoi(string(job.Value))
			if err != nil {
				job.Ack(kgo.AckReject)
				continue
			}
			fmt.Println("resized photo", photo)
			job.Ack(kgo.AckAccept)
		}
		if err := client.FlushAcks(ctx); err != nil {
			return err
		}
	}
}
