// Command worker sends e-mails until it is told to end.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/triagemq/triagemq/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := client.Open(ctx, client.Config{Endpoints: strings.Fields(os.Getenv("AMQP_URL"))})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("waiting for e-mails")
	if err := c.Handle(ctx, "emails", func(_ context.Context, d *client.Delivery) error {
		fmt.Printf("sending: %s\n", d.Body)
		return nil // after an error it comes again, later each time
	}); err != nil {
		log.Fatal(err)
	}
}
