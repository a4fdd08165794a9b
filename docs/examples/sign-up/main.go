// Command sign-up is a web application that responds immediately and does slow work in the
// background.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/client"
)

const addr = "127.0.0.1:8080"

// topology gives each kind of job its own queue. To add another job for sign-ups, bind another
// queue; the HTTP handler does not change.
var topology = client.Topology{
	Exchanges: []client.Exchange{{Name: "users", Kind: client.Topic}},
	Queues:    []client.Queue{{Name: "welcome"}, {Name: "newsletter"}},
	Bindings:  []client.Binding{{From: "users", Key: "signed_up", Queue: "welcome"}, {From: "users", Key: "signed_up", Queue: "newsletter"}},
}

type user struct{ Email string }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := client.Open(ctx, client.Config{Endpoints: strings.Split(os.Getenv("AMQP_URL"), ",")})
	if err != nil {
		log.Fatal(err)
	}
	if err = c.Declare(ctx, topology); err == nil {
		err = serve(ctx, c)
	}
	shutdown, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	if err = errors.Join(err, c.Close(shutdown)); err != nil { // Close waits for running handlers.
		log.Fatal(err)
	}
}

// serve runs the web server and two workers. It returns when ctx is done or one of them fails.
// The workers keep running until the client is closed.
func serve(ctx context.Context, c *client.Client) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	web := &http.Server{Handler: signUp(c), ReadHeaderTimeout: 5 * time.Second}
	ended := make(chan error, 3)
	go func() { ended <- web.Serve(listener) }()
	go func() { ended <- c.Consume(context.Background(), "welcome", client.Typed(welcome)) }()
	go func() { ended <- c.Consume(context.Background(), "newsletter", client.Typed(subscribe)) }()
	fmt.Println("http://" + addr)
	select {
	case <-ctx.Done():
		shutdown, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return web.Shutdown(shutdown)
	case err := <-ended:
		return err
	}
}

func signUp(c *client.Client) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()
		err := c.Publish(ctx, client.Message{Exchange: "users", Key: "signed_up", Value: user{r.FormValue("email")}})
		if err != nil {
			log.Print(err)
			http.Error(w, "please try again", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "welcome")
	}
}

func welcome(_ context.Context, _ *client.Delivery, u user) error {
	fmt.Printf("welcome: %s\n", u.Email)
	return nil
}

func subscribe(_ context.Context, _ *client.Delivery, u user) error {
	if !strings.Contains(u.Email, "@") {
		return client.Reject(fmt.Errorf("invalid email address %q", u.Email)) // See triagemq dead list.
	}
	fmt.Printf("newsletter: %s\n", u.Email)
	return nil
}
