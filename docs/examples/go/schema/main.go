// Registers an Avro schema, and writes a record with it to the topic users.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

var brokers = strings.Split(cmp.Or(os.Getenv("WEIR_BOOTSTRAP"), "localhost:9092"), ",")
var registryURL = cmp.Or(os.Getenv("WEIR_REGISTRY"), "http://localhost:9080")
var userSchema = avro.MustParse(`{"type": "record", "name": "User", "fields": [{"name": "name", "type": "string"}, {"name": "age", "type": "int"}]}`)

type user struct {
	Name string `avro:"name"`
	Age  int    `avro:"age"`
}

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	registry, err := sr.NewClient(sr.URLs(registryURL))
	if err != nil {
		return err
	}
	registered, err := registry.CreateSchema(ctx, "users-value", sr.Schema{Schema: userSchema.String()})
	if err != nil {
		return err
	}
	var serde sr.Serde
	serde.Register(registered.ID, user{}, sr.EncodeFn(func(value any) ([]byte, error) { return avro.Marshal(userSchema, value) }))
	value, err := serde.Encode(user{Name: "ada", Age: 36})
	if err != nil {
		return err
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	if err != nil {
		return err
	}
	defer client.Close()
	record := &kgo.Record{Topic: "users", Value: value}
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	fmt.Println("wrote offset", record.Offset)
	return nil
}
