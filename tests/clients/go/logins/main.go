// The clients suite's driver for franz-go and sarama at a secured broker: each mechanism on both listeners, and a certificate.
// With the argument `iam`, franz-go signs with an access key that Weir issued.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"weir.tests/clients/outcome"
)

// forbidden is a topic that no user may write.
const forbidden = "forbidden"

var requestID = regexp.MustCompile(`\[[0-9a-f-]{36}\]`)

// A login has a user, who may write and read the topic of the same name. It has no mechanism if a certificate names the user.
type login struct{ listener, mechanism, user, secret string }

// A client writes one record and returns its offset, or reads the one at an offset.
type client struct {
	name  string
	write func(as login, topic, value string) (int64, error)
	read  func(as login, topic string, offset int64) (string, error)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func file(name string) string { return filepath.Join(os.Getenv("SECURED_FILES"), name) }

func secret(name string) string { return string(must(os.ReadFile(file("secrets/" + name)))) }

func (as login) address() string { return os.Getenv(as.listener + "_BOOTSTRAP") }

// tls is nil on a listener without TLS.
func (as login) tls() *tls.Config {
	if as.listener == "SASL_PLAINTEXT" {
		return nil
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(file("authority.pem"))))
	if as.mechanism == "" {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(file(as.user+".pem"), file(as.user+".key")))}
	}
	return config
}

// refusal is the error of a write that must fail.
func (c client) refusal(as login, topic string) string {
	_, err := c.write(as, topic, "refused")
	if err == nil {
		panic(fmt.Sprintf("%s wrote to %s", c.name, topic))
	}
	return requestID.ReplaceAllString(err.Error(), "[ID]")
}

// accepted writes and reads the user's topic, and is refused at another. Anything else ends the driver.
func (c client) accepted(as login) {
	name := fmt.Sprintf("%s.%s.%s", c.name, as.listener, as.mechanism)
	if as.mechanism == "" {
		name = c.name + ".certificate"
	}
	if value := must(c.read(as, as.user, must(c.write(as, as.user, name)))); value != name {
		panic(fmt.Sprintf("%s read %s", name, value))
	}
	outcome.Line(name, "written and read; %s", c.refusal(as, forbidden))
}

func (c client) refused(as login) {
	outcome.Line(c.name+".refused."+as.mechanism, "%s", c.refusal(as, as.user))
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "iam" {
		franzGo.accepted(login{"IAM", "AWS_MSK_IAM", "ida", os.Getenv("AWS_SECRET_ACCESS_KEY")})
		franzGo.refused(login{"IAM", "AWS_MSK_IAM", "ida", secret("wrong")})
		return
	}
	users := []struct{ mechanism, user, right, wrong string }{
		{"PLAIN", "paula", "paula", "wrong"},
		{"SCRAM-SHA-256", "sam", "sam", "wrong"},
		{"SCRAM-SHA-512", "sam", "sam", "wrong"},
		{"OAUTHBEARER", "olivia", "token-good", "token-wrong-key"},
	}
	for _, c := range []client{franzGo, saramaClient} {
		for _, each := range users {
			c.accepted(login{"SASL_PLAINTEXT", each.mechanism, each.user, secret(each.right)})
			c.accepted(login{"SASL_SSL", each.mechanism, each.user, secret(each.right)})
			c.refused(login{"SASL_SSL", each.mechanism, each.user, secret(each.wrong)})
		}
		c.accepted(login{listener: "SSL", user: "carol"})
	}
}
