package http

import (
	"context"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// exchangeBackend is the part of the broker that exchangeHandlers uses.
type exchangeBackend interface {
	Exchanges(vhost string) []fsm.ExchangeView
	Rates() *broker.RateTable
}

// exchangeHandlers serves /api/exchanges.
type exchangeHandlers struct {
	broker exchangeBackend
}

// defaultExchangeName stands for the default exchange in paths, because its real name is empty.
const defaultExchangeName = "amq.default"

func (h *exchangeHandlers) listExchanges(r *request) (response, error) {
	exchanges := h.broker.Exchanges(r.vhost())
	if r.vhost() == "" {
		visible := r.visibleVHosts()
		exchanges = slices.DeleteFunc(exchanges, func(x fsm.ExchangeView) bool { return !slices.Contains(visible, x.VHost) })
	}
	items := make([]object, len(exchanges))
	for i := range exchanges {
		items[i] = objectOf(h.exchangeOf(r, &exchanges[i]))
	}
	return r.respondList(items)
}

func (h *exchangeHandlers) exchangeOf(r *request, x *fsm.ExchangeView) schema.Exchange {
	out := schema.Exchange{
		Name: x.Name, VHost: x.VHost, Type: x.Type, Durable: x.Durable, AutoDelete: x.AutoDelete, Internal: x.Internal,
		Arguments: tableJSON(x.Arguments), ARN: r.topicARN(x), Attributes: attributesOf(x.Attributes, x.Tags),
		// Like RabbitMQ, omit the field if there is no policy. A null makes rabbitmqadmin crash.
		Policy: x.Policy.Policy,
	}
	if x.Type == fsm.DelayedExchangeType {
		out.MessagesDelayed, out.MessagesPostponed = &x.Delayed, &x.Postponed
	}
	if x.Meter.LastMillis != 0 {
		rates := h.broker.Rates().Of(x.Serial)
		out.MessageStats = messageStats(exchangeCounters, &x.Meter.Counts, &rates)
	}
	return out
}

// exchangeName returns the name of the exchange in the path.
func (r *request) exchangeName() string {
	if name := r.pathArgs["exchange"]; name != defaultExchangeName {
		return name
	}
	return ""
}

func (r *request) findExchange() (x fsm.ExchangeView, err error) {
	found := false
	r.view(func(s *fsm.State) { x, found = s.Exchange(r.vhost(), r.exchangeName()) })
	if !found {
		return x, notFound()
	}
	return x, nil
}

func (h *exchangeHandlers) getExchange(r *request) (response, error) {
	x, err := r.findExchange()
	if err != nil {
		return response{}, err
	}
	exchange := h.exchangeOf(r, &x)
	exchange.Incoming, exchange.Outgoing = []schema.Table{}, []schema.Table{}
	return r.respondObject(objectOf(exchange))
}

func (h *exchangeHandlers) putExchange(r *request) (response, error) {
	_, findErr := r.findExchange()
	return r.declare(r.exchangeName(), r.parseSupportedExchange, findErr == nil)
}

// declarationParser parses a queue or an exchange, in the format of definitions. It returns a
// function that builds the declare command.
type declarationParser func(name string, body fields) (func(ref command.Ref) command.Command, error)

// declare handles a PUT of a queue or an exchange, in a session of the user. It responds with 204
// if the object existed before, and with 201 otherwise.
func (r *request) declare(name string, parse declarationParser, existed bool) (response, error) {
	build, err := parse(name, r.fields)
	if err != nil {
		return response{}, err
	}
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, build)
		return err
	})
	if err != nil {
		return response{}, err
	}
	return respondPut(existed)
}

// parseSupportedExchange is parseExchangeDeclaration, but also refuses a type that needs a higher
// feature level.
func (r *request) parseSupportedExchange(name string, body fields) (func(ref command.Ref) command.Command, error) {
	build, err := parseExchangeDeclaration(name, body)
	if err != nil {
		return nil, err
	}
	if reason := fsm.ExchangeTypeNotYet(build(command.Ref{}).(*command.DeclareExchange), r.server.broker.FeatureLevel()); reason != "" {
		return nil, &broker.Refusal{Code: fsm.NotYet, Text: reason}
	}
	return build, nil
}

// parseExchangeDeclaration is the declarationParser for exchanges, which are durable and direct by
// default.
func parseExchangeDeclaration(name string, body fields) (func(ref command.Ref) command.Command, error) {
	if len(name) > command.ShortStringBytesMax {
		return nil, badRequest("the name is longer than 255 bytes")
	}
	kind, err := body.shortString("type")
	if err != nil {
		return nil, err
	}
	if kind == "" {
		kind = "direct"
	}
	durable, err := body.bool("durable", true)
	if err != nil {
		return nil, err
	}
	autoDelete, err := body.bool("auto_delete", false)
	if err != nil {
		return nil, err
	}
	internal, err := body.bool("internal", false)
	if err != nil {
		return nil, err
	}
	table, err := body.table("arguments")
	if err != nil {
		return nil, err
	}
	return func(ref command.Ref) command.Command {
		return &command.DeclareExchange{Ref: ref, Name: name, Type: kind, Durable: durable, AutoDelete: autoDelete, Internal: internal, Arguments: table}
	}, nil
}

func (h *exchangeHandlers) deleteExchange(r *request) (response, error) {
	x, err := r.findExchange()
	if err != nil {
		return response{}, err
	}
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.DeleteExchange{Ref: ref, Name: x.Name, IfUnused: ifUnusedParam.get(r)}
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}
