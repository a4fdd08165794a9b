// Command search-index keeps a search index in memory. It rebuilds the index from a stream when it
// starts, and then follows the stream.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/triagemq/triagemq/client"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: search-index WORD")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := client.Open(ctx, client.Config{Endpoints: strings.Split(os.Getenv("AMQP_URL"), ",")})
	if err != nil {
		log.Fatal(err)
	}
	if err = errors.Join(search(ctx, c, os.Args[1]), c.Close(context.Background())); err != nil {
		log.Fatal(err)
	}
}

// search prints the users whose profile has a word, and prints them again after every new profile.
func search(ctx context.Context, c *client.Client, word string) error {
	if err := c.Declare(ctx, client.Topology{Streams: []client.Stream{{Name: "profiles"}}}); err != nil {
		return err
	}
	// The index is complete once the reader has reached the current end of the stream.
	history, err := c.StreamState(ctx, "profiles")
	if err != nil {
		return err
	}
	fmt.Printf("rebuilding the index from %d profiles\n", history.Next-history.First)

	usersByWord := map[string][]string{}
	// The index does not outlive the program, so the reader needs no name and no stored offset.
	conf := client.ReaderConfig{Stream: "profiles", From: client.FromFirst()}
	return c.ReadStream(ctx, conf, func(_ context.Context, d *client.Delivery) error {
		user, profile, _ := strings.Cut(string(d.Body), ":")
		for w := range strings.FieldsSeq(profile) {
			usersByWord[w] = append(usersByWord[w], user)
		}
		if d.Offset+1 >= history.Next {
			fmt.Printf("%s: %s\n", word, strings.Join(usersByWord[word], ", "))
		}
		return nil
	})
}
