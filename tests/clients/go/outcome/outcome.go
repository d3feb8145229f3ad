// Package outcome prints the lines of a driver: `case = outcome`, free of ports, times and random ids.
package outcome

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"strings"
	"time"
)

// Patience is how long a condition may take to come true.
const Patience = 60 * time.Second

const maxLockWait = 180 * time.Second

var address = regexp.MustCompile(`(127\.0\.0\.1|localhost):[0-9]+`)

// Bootstrap is the brokers' plaintext listeners.
func Bootstrap() []string { return strings.Split(os.Getenv("BOOTSTRAP"), ",") }

// SSLBootstrap is their TLS listeners.
func SSLBootstrap() []string { return strings.Split(os.Getenv("SSL_BOOTSTRAP"), ",") }

// Line prints one outcome.
func Line(name string, format string, values ...any) {
	fmt.Printf("%s = %s\n", name, address.ReplaceAllString(fmt.Sprintf(format, values...), "HOST:PORT"))
}

// Section runs a part of the driver; an error ends the part and is printed as its outcome.
func Section(name string, body func() error) {
	started := time.Now()
	if err := body(); err != nil {
		Line("section."+name, "error: %v", err)
	} else {
		Line("section."+name, "done")
	}
	fmt.Fprintf(os.Stderr, "%s took %s\n", name, time.Since(started))
}

// WithoutRestartsIf holds back the suite's restarts: without idempotence, a change of leader can double or lose records, in Kafka too.
func WithoutRestartsIf(needed bool, body func() error) (result error) {
	lock := os.Getenv("RESTART_LOCK")
	if !needed || lock == "" {
		return body()
	}
	deadline := time.Now().Add(maxLockWait)
	for {
		err := os.Mkdir(lock, 0o755)
		if err == nil {
			break
		}
		if !errors.Is(err, os.ErrExist) || time.Now().After(deadline) {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	defer func() { result = errors.Join(result, os.Remove(lock)) }()
	return body()
}

// UntilAllBrokers repeats a listing, which returns its number of brokers, until none is missing. A broker is not listed while it restarts.
func UntilAllBrokers(list func() (int, error)) error {
	for deadline := time.Now().Add(Patience); ; time.Sleep(100 * time.Millisecond) {
		count, err := list()
		if err != nil || count >= len(Bootstrap()) || time.Now().After(deadline) {
			return err
		}
	}
}

// Result is the outcome of an operation that returns only an error.
func Result(err error) string {
	if err == nil {
		return "ok"
	}
	return err.Error()
}

// Digest is one checksum for a list of values, in order.
func Digest(values [][]byte) string {
	sum := crc32.NewIEEE()
	for _, value := range values {
		sum.Write(value)
	}
	return fmt.Sprintf("%d values %08x", len(values), sum.Sum32())
}
