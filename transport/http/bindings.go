package http

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"net/url"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/http/schema"
	"github.com/triagemq/triagemq/transport/subscription"
)

// bindingBackend is the part of the broker that bindingHandlers uses.
type bindingBackend interface {
	Bindings(vhost string) []fsm.BindingView
}

// bindingHandlers serves /api/bindings, and the bindings of single queues and exchanges.
type bindingHandlers struct {
	broker bindingBackend
	queues *queueHandlers
}

// propertiesKey identifies a binding among those with the same source and destination. As in
// RabbitMQ, the key is the escaped routing key, followed by "~" and a hash of the arguments if
// there are any.
//
// RabbitMQ hashes Erlang's external term format, and we hash the canonical table encoding. That is
// compatible, because clients copy the key from a listing and never compute it.
func propertiesKey(key string, arguments []byte) string {
	t := decodedTable(arguments)
	if len(t) == 0 {
		if key == "" {
			return "~"
		}
		return escapeRoutingKey(key)
	}
	hash := md5.Sum(content.AppendCanonical(nil, t))
	return escapeRoutingKey(key) + "~" + base64.RawURLEncoding.EncodeToString(hash[:])
}

func escapeRoutingKey(key string) string { return strings.ReplaceAll(url.QueryEscape(key), "~", "%7E") }

func decodedTable(encoded []byte) content.Table {
	if len(encoded) == 0 {
		return nil
	}
	t, _, _ := content.DecodeTable(encoded) // The table was validated on input.
	return t
}

func bindingObject(b *fsm.BindingView) object {
	kind := "queue"
	if b.ToExchange {
		kind = "exchange"
	}
	return objectOf(schema.Binding{
		Source: b.Source, VHost: b.VHost, Destination: b.Destination, DestinationType: kind, RoutingKey: b.Key,
		Arguments: tableJSON(b.Arguments), PropertiesKey: propertiesKey(b.Key, b.Arguments),
	})
}

func (r *request) respondBindings(bindings []fsm.BindingView) (response, error) {
	items := make([]object, len(bindings))
	for i := range bindings {
		items[i] = bindingObject(&bindings[i])
	}
	return r.respondList(items)
}

// defaultBindings returns the implicit bindings of the named queues to the default exchange.
func defaultBindings(names []fsm.ObjectName) []fsm.BindingView {
	bindings := make([]fsm.BindingView, len(names))
	for i, q := range names {
		bindings[i] = fsm.BindingView{VHost: q.VHost, Destination: q.Name, Key: q.Name}
	}
	return bindings
}

func (h *bindingHandlers) listBindings(r *request) (response, error) {
	bindings := append(defaultBindings(h.queues.visibleQueueNames(r)), h.broker.Bindings(r.vhost())...)
	if r.vhost() == "" {
		visible := r.visibleVHosts()
		bindings = slices.DeleteFunc(bindings, func(b fsm.BindingView) bool { return !slices.Contains(visible, b.VHost) })
	}
	return r.respondBindings(bindings)
}

func (h *bindingHandlers) listQueueBindings(r *request) (response, error) {
	q, err := h.queues.findQueue(r)
	if err != nil {
		return response{}, err
	}
	bindings := defaultBindings([]fsm.ObjectName{{VHost: q.VHost, Name: q.Name}})
	r.view(func(s *fsm.State) { bindings = append(bindings, s.BindingsToQueue(q.VHost, q.Name)...) })
	return r.respondBindings(bindings)
}

func (h *bindingHandlers) listBindingsFrom(r *request) (response, error) {
	x, err := r.findExchange()
	if err != nil {
		return response{}, err
	}
	if x.Name == "" {
		return r.respondBindings(defaultBindings(h.queues.visibleQueueNames(r)))
	}
	var bindings []fsm.BindingView
	r.view(func(s *fsm.State) { bindings = s.BindingsFrom(x.VHost, x.Name) })
	return r.respondBindings(bindings)
}

func (h *bindingHandlers) listBindingsTo(r *request) (response, error) {
	x, err := r.findExchange()
	if err != nil {
		return response{}, err
	}
	var bindings []fsm.BindingView
	r.view(func(s *fsm.State) { bindings = s.BindingsToExchange(x.VHost, x.Name) })
	return r.respondBindings(bindings)
}

// bindingEnds is the source and destination in a path of the form
// bindings/{vhost}/e/{source}/q|e/{destination}.
type bindingEnds struct {
	source, destination string
	toExchange          bool
}

func (r *request) parseBindingEnds() (bindingEnds, error) {
	e := bindingEnds{source: r.pathArgs["source"], destination: r.pathArgs["destination"]}
	if e.source == defaultExchangeName {
		e.source = ""
	}
	switch r.pathArgs["kind"] {
	case "e":
		e.toExchange = true
	case "q":
	default:
		return e, notFound()
	}
	if len(e.source) > command.ShortStringBytesMax || len(e.destination) > command.ShortStringBytesMax {
		return e, notFound()
	}
	return e, nil
}

// bindingsBetween returns the bindings between the source and the destination in the path.
func (r *request) bindingsBetween() ([]fsm.BindingView, error) {
	e, err := r.parseBindingEnds()
	if err != nil {
		return nil, err
	}
	var bindings []fsm.BindingView
	r.view(func(s *fsm.State) {
		if e.toExchange {
			bindings = s.BindingsToExchange(r.vhost(), e.destination)
			return
		}
		bindings = s.BindingsToQueue(r.vhost(), e.destination)
		if _, exists := s.Queue(r.vhost(), e.destination); exists {
			bindings = append(bindings, fsm.BindingView{VHost: r.vhost(), Destination: e.destination, Key: e.destination})
		}
	})
	return slices.DeleteFunc(bindings, func(b fsm.BindingView) bool { return b.Source != e.source }), nil
}

func (h *bindingHandlers) listBindingsBetween(r *request) (response, error) {
	bindings, err := r.bindingsBetween()
	if err != nil {
		return response{}, err
	}
	return r.respondBindings(bindings)
}

// findBinding returns the binding that the path names. The properties key is itself escaped, and
// some clients do not escape it again for the path, so the unescaped key matches too.
func (r *request) findBinding() (fsm.BindingView, error) {
	bindings, err := r.bindingsBetween()
	if err != nil {
		return fsm.BindingView{}, err
	}
	given := r.pathArgs["properties"]
	for _, exact := range []bool{true, false} {
		for _, b := range bindings {
			key := propertiesKey(b.Key, b.Arguments)
			if !exact {
				key, _ = url.QueryUnescape(key)
			}
			if key == given {
				return b, nil
			}
		}
	}
	return fsm.BindingView{}, notFound()
}

func (h *bindingHandlers) getBinding(r *request) (response, error) {
	b, err := r.findBinding()
	if err != nil {
		return response{}, err
	}
	return r.respondObject(bindingObject(&b))
}

func (h *bindingHandlers) postBinding(r *request) (response, error) {
	body := r.fields
	e, err := r.parseBindingEnds()
	if err != nil {
		return response{}, err
	}
	key, table, err := parseBindingBody(body)
	if err != nil {
		return response{}, err
	}
	bind := command.Bind{
		Source: e.source, Destination: e.destination, ToExchange: e.toExchange, Key: key, Arguments: table,
	}
	if err := r.checkSubscription(r.vhost(), &bind); err != nil {
		return response{}, err
	}
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			bind.Ref = ref
			return &bind
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	return response{status: 201, location: url.PathEscape(e.destination) + "/" + url.PathEscape(propertiesKey(key, table))}, nil
}

// checkSubscription refuses a binding to an SNS topic whose filter policy is invalid.
func (r *request) checkSubscription(vhost string, bind *command.Bind) error {
	err := subscription.CheckBinding(bind, r.server.broker.FeatureLevel(), func() (isTopic bool) {
		r.view(func(s *fsm.State) { isTopic = s.IsSNSTopic(vhost, bind.Source) })
		return isTopic
	})
	if err != nil {
		return badRequest(err.Error())
	}
	return nil
}

func parseBindingBody(body fields) (key string, table []byte, err error) {
	if key, err = body.shortString("routing_key"); err != nil {
		return "", nil, err
	}
	table, err = body.table("arguments")
	return key, table, err
}

func (h *bindingHandlers) deleteBinding(r *request) (response, error) {
	b, err := r.findBinding()
	if err != nil {
		return response{}, err
	}
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.Unbind{Ref: ref, Source: b.Source, Destination: b.Destination, ToExchange: b.ToExchange, Key: b.Key, Arguments: b.Arguments}
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}
