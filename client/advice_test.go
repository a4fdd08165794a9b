package client_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// TestAdvice: the errors of a first attempt say what to look at.
func TestAdvice(t *testing.T) {
	b := clienttest.Start(t)
	addr := b.URL[strings.Index(b.URL, "@")+1:]
	for endpoint, advice := range map[string]string{
		"amqp://guest:wrong@" + addr:           "check user and password",
		"amqp://guest:guest@" + addr + "/shop": "the path of an endpoint is the virtual host",
		"amqps://guest:guest@" + addr:          "speaks no TLS",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		log := impatientLog{giveUp: cancel} // without TLS it goes on trying: somebody may be about to mend that
		_, err := client.Open(ctx, client.Config{Endpoints: []string{endpoint}, Logger: slog.New(slog.NewTextHandler(&log, nil)), Reconnect: client.Backoff{Min: time.Minute, Max: time.Minute}})
		cancel()
		if err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("%s: %v", endpoint, err)
		}
		if log.triesAgain && errors.Is(err, client.ErrRefused) {
			t.Errorf("%s: it gave up, and logged that it tries again", endpoint)
		}
		if refused := (*client.Refusal)(nil); !strings.HasPrefix(endpoint, "amqps") && !errors.As(err, &refused) {
			t.Errorf("%s: no *Refusal: %v", endpoint, err)
		}
	}
}

// impatientLog gives up when the client says that it tries again.
type impatientLog struct {
	giveUp     context.CancelFunc
	triesAgain bool
}

func (l *impatientLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "trying again") {
		l.triesAgain = true
		l.giveUp()
	}
	return len(line), nil
}
