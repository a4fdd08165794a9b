package otel_test

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	api "go.opentelemetry.io/otel/trace"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/otel"
)

// record makes a Tracing whose spans end up in a recorder.
func record(conf otel.Config) (*otel.Tracing, *tracetest.SpanRecorder) {
	spans := tracetest.NewSpanRecorder()
	conf.Provider = trace.NewTracerProvider(trace.WithSpanProcessor(spans))
	conf.Propagator = propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})
	return otel.New(conf), spans
}

// travel publishes a message and hands it to a handler, and returns both spans.
func travel(t *testing.T, conf otel.Config, m client.Message, queue string, handle client.Handler) (publish, process trace.ReadOnlySpan) {
	t.Helper()
	tracing, spans := record(conf)
	member, err := baggage.NewMember("tenant", "acme")
	if err != nil {
		t.Fatal(err)
	}
	bag, err := baggage.New(member)
	if err != nil {
		t.Fatal(err)
	}
	tracing.Publish(baggage.ContextWithBaggage(t.Context(), bag), &m)(nil)
	_ = tracing.Handle(handle)(t.Context(), &client.Delivery{Message: m, Queue: queue})
	ended := spans.Ended()
	if len(ended) != 2 {
		t.Fatalf("%d spans", len(ended))
	}
	return ended[0], ended[1]
}

func TestAHandlerIsLinkedToThePublish(t *testing.T) {
	var inside api.SpanContext
	var tenant string
	publish, process := travel(t, otel.Config{}, client.Message{Exchange: "orders", Key: "eu.new", ID: "4711"}, "billing", func(ctx context.Context, _ *client.Delivery) error {
		inside, tenant = api.SpanContextFromContext(ctx), baggage.FromContext(ctx).Member("tenant").Value()
		return nil
	})
	if publish.Name() != "publish orders:eu.new" || publish.SpanKind() != api.SpanKindProducer {
		t.Errorf("%s, %v", publish.Name(), publish.SpanKind())
	}
	if process.Name() != "process orders:eu.new:billing" || process.SpanKind() != api.SpanKindConsumer {
		t.Errorf("%s, %v", process.Name(), process.SpanKind())
	}
	if links := process.Links(); len(links) != 1 || links[0].SpanContext.SpanID() != publish.SpanContext().SpanID() {
		t.Errorf("links %v", links)
	}
	if process.Parent().IsValid() || process.SpanContext().TraceID() == publish.SpanContext().TraceID() {
		t.Error("the handler continues the publisher's trace")
	}
	if !inside.Equal(process.SpanContext()) || tenant != "acme" {
		t.Errorf("the handler's context has span %v and tenant %q", inside, tenant)
	}
	attributes := attribute.NewSet(process.Attributes()...)
	for key, want := range map[attribute.Key]string{
		"messaging.system.name": "rabbitmq", "messaging.operation.name": "process", "messaging.operation.type": "process",
		"messaging.destination.name": "orders:eu.new:billing", "rabbitmq.destination.routing_key": "eu.new", "messaging.message.id": "4711",
	} {
		if got, _ := attributes.Value(key); got.AsString() != want {
			t.Errorf("%s is %q, want %q", key, got.AsString(), want)
		}
	}
}

func TestContinue(t *testing.T) {
	publish, process := travel(t, otel.Config{Continue: true}, client.Message{Key: "emails"}, "emails", func(context.Context, *client.Delivery) error { return nil })
	if process.Parent().SpanID() != publish.SpanContext().SpanID() || process.Name() != "process emails" {
		t.Errorf("%s has the parent %v, want %v", process.Name(), process.Parent().SpanID(), publish.SpanContext().SpanID())
	}
}

func TestOutcomes(t *testing.T) {
	tracing, spans := record(otel.Config{})
	for _, outcome := range []error{client.ErrUnroutable, client.ErrRefused, client.ErrUnknownOutcome, errors.New("boom")} {
		tracing.Publish(t.Context(), &client.Message{Key: "amq.gen-x"})(outcome)
	}
	func() {
		defer func() {
			if recover() == nil {
				t.Error("the panic was swallowed")
			}
		}()
		_ = tracing.Handle(func(context.Context, *client.Delivery) error { panic("boom") })(t.Context(), &client.Delivery{Queue: "emails"})
	}()
	for i, want := range []string{"unroutable", "refused", "unknown_outcome", "*errors.errorString", "panic"} {
		span := spans.Ended()[i]
		attributes := attribute.NewSet(span.Attributes()...)
		if got, _ := attributes.Value("error.type"); got.AsString() != want || span.Status().Code != codes.Error {
			t.Errorf("error.type %q, status %v; want %q", got.AsString(), span.Status(), want)
		}
	}
	if name := spans.Ended()[0].Name(); name != "publish" {
		t.Errorf("%q is named after a queue that exists once", name)
	}
}

func TestAMessageWithoutAContextHasNoLink(t *testing.T) {
	tracing, spans := record(otel.Config{Continue: true})
	ctx, around := trace.NewTracerProvider().Tracer("test").Start(t.Context(), "around")
	defer around.End()
	if err := tracing.Handle(func(context.Context, *client.Delivery) error { return nil })(ctx, &client.Delivery{Queue: "emails"}); err != nil {
		t.Fatal(err)
	}
	span := spans.Ended()[0]
	if len(span.Links()) != 0 || span.Parent().SpanID() != around.SpanContext().SpanID() {
		t.Errorf("links %v, parent %v; want none, and the span around it", span.Links(), span.Parent().SpanID())
	}
}

func TestTheAmbientSpanIsTheParentOrALink(t *testing.T) {
	for _, continues := range []bool{false, true} {
		tracing, spans := record(otel.Config{Continue: continues})
		var m client.Message
		tracing.Publish(t.Context(), &m)(nil)
		ctx, ambient := trace.NewTracerProvider().Tracer("test").Start(t.Context(), "ambient")
		_ = tracing.Handle(func(context.Context, *client.Delivery) error { return nil })(ctx, &client.Delivery{Message: m})
		ambient.End()

		publish, process := spans.Ended()[0].SpanContext().SpanID(), spans.Ended()[1]
		parent, want := ambient.SpanContext().SpanID(), []api.SpanID{publish}
		if continues {
			parent, want = publish, append(want, parent)
		}
		var links []api.SpanID
		for _, link := range process.Links() {
			links = append(links, link.SpanContext.SpanID())
		}
		if process.Parent().SpanID() != parent || !reflect.DeepEqual(links, want) {
			t.Errorf("Continue %v: parent %v and links %v, want %v and %v", continues, process.Parent().SpanID(), links, parent, want)
		}
	}
}

func TestDeliveryTag(t *testing.T) {
	for _, tag := range []uint64{0, 7} {
		// Only a broker sets the tag, and running one would add its dependencies to this module.
		d := new(client.Delivery)
		*(*uint64)(reflect.ValueOf(d).Elem().FieldByName("tag").Addr().UnsafePointer()) = tag
		tracing, spans := record(otel.Config{})
		_ = tracing.Handle(func(context.Context, *client.Delivery) error { return nil })(t.Context(), d)
		attributes := attribute.NewSet(spans.Ended()[0].Attributes()...)
		if got, ok := attributes.Value("rabbitmq.message.delivery_tag"); ok != (tag != 0) || got.AsInt64() != int64(tag) {
			t.Errorf("the attribute of tag %d is %d (present: %v)", tag, got.AsInt64(), ok)
		}
	}
}
