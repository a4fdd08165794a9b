package sqs

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/sqs/internal/codec"
)

// Server answers SQS and SNS requests for one node.
type Server struct {
	cfg         Config
	node        *broker.Node
	actions     [2]map[string]*action // by service and name
	errorSchema *codec.Schema
	stopping    chan struct{}
}

// New returns a server that does nothing until Open.
func New(cfg Config, node *broker.Node) *Server {
	s := &Server{cfg: cfg, node: node, stopping: make(chan struct{}), actions: [2]map[string]*action{{}, {}}, errorSchema: codec.SchemaOf[jsonError](codec.Flattened)}
	for _, a := range allActions() {
		s.actions[a.service][a.name] = &a
	}
	return s
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), outcomeTimeout)
	defer cancel()
	c := &call{ctx: ctx, node: s.node, server: s, http: r, requestID: newUUID(), protocol: protocolOf(r)}
	defer func() {
		if c.finish != nil {
			c.finish()
		}
	}()
	var body []byte
	status := http.StatusOK
	if result, err := c.process(); err != nil {
		e := toAPIError(err, c.service)
		body, status = c.appendError(nil, w.Header(), e), e.code.status()
	} else {
		body = c.appendResult(nil, result)
	}
	w.Header().Set("Content-Type", c.protocol.contentType())
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.Header().Set("X-Amzn-Requestid", c.requestID)
	w.WriteHeader(status)
	_, _ = w.Write(body)
}

func (c *call) process() (any, error) {
	body, err := io.ReadAll(c.http.Body)
	if err != nil {
		return nil, err
	}
	// The server has no listener yet. Until it verifies signatures, only tests can reach it.
	c.accessKey, c.user, c.vhost, c.region = "guest", "guest", "/", "us-east-1"
	if strings.Contains(c.http.Header.Get("Authorization"), "/sns/") {
		c.service = serviceSNS
	}
	request, err := c.decode(body)
	if err != nil {
		return nil, err
	}
	return c.action.handle(c, request)
}
