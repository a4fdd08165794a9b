package otel

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/triagemq/triagemq/client"
)

// Config says where spans go. Every field stands for its default while it is zero.
type Config struct {
	Provider   trace.TracerProvider          // otel.GetTracerProvider()
	Propagator propagation.TextMapPropagator // otel.GetTextMapPropagator(), which carries nothing until the program has called otel.SetTextMapPropagator

	// Continue makes the span of a handler a child of the publish, so that both are in one trace, and one decision samples both. For messages that are handled soon, and once.
	// A span that is already in the handler's context becomes a link.
	Continue bool
}

// Tracing makes the spans. Its methods may be called by any goroutine.
type Tracing struct {
	tracer     trace.Tracer
	propagator propagation.TextMapPropagator
	continues  bool
}

// New returns a Tracing. One is enough for a program.
func New(conf Config) *Tracing {
	if conf.Provider == nil {
		conf.Provider = otel.GetTracerProvider()
	}
	if conf.Propagator == nil {
		conf.Propagator = otel.GetTextMapPropagator()
	}
	tracer := conf.Provider.Tracer("github.com/triagemq/triagemq/client/otel", trace.WithSchemaURL(semconv.SchemaURL))
	return &Tracing{tracer, conf.Propagator, conf.Continue}
}

// Publish is for client.Config.OnPublish. A context that the headers have already is replaced: it is that of a message which is published on.
func (t *Tracing) Publish(ctx context.Context, m *client.Message) func(outcome error) {
	where := published(m)
	ctx, span := t.tracer.Start(ctx, where.span("publish"), trace.WithSpanKind(trace.SpanKindProducer),
		trace.WithAttributes(where.attributes(m, semconv.MessagingOperationName("publish"), semconv.MessagingOperationTypeSend)...))
	if m.Headers == nil {
		m.Headers = client.Headers{}
	}
	t.propagator.Inject(ctx, carrier(m.Headers))
	return func(outcome error) { end(span, outcome) }
}

// Handle is a client.Middleware. Put it first, so that its span covers the others.
func (t *Tracing) Handle(next client.Handler) client.Handler {
	return func(ctx context.Context, d *client.Delivery) error {
		where := delivered(d)
		options := []trace.SpanStartOption{
			trace.WithSpanKind(trace.SpanKindConsumer),
			trace.WithAttributes(where.attributes(&d.Message, semconv.MessagingOperationName("process"), semconv.MessagingOperationTypeProcess)...),
		}
		if tag := d.Tag(); tag != 0 { // 0: it did not come from a broker
			options = append(options, trace.WithAttributes(semconv.RabbitMQMessageDeliveryTagKey.Int64(int64(tag))))
		}
		ambient := trace.SpanContextFromContext(ctx)
		ctx, creation := t.extract(ctx, d.Headers)
		if creation.IsValid() {
			options = append(options, trace.WithLinks(trace.Link{SpanContext: creation}))
		}
		if t.continues && creation.IsValid() && ambient.IsValid() { // the publish has replaced it as the parent
			options = append(options, trace.WithLinks(trace.Link{SpanContext: ambient}))
		}
		ctx, span := t.tracer.Start(ctx, where.span("process"), options...)
		err := errPanic
		defer func() { end(span, err) }()
		err = next(ctx, d)
		return err
	}
}

// extract returns the context that the message was published in, and ctx with its baggage; with it as the parent, too, where traces are continued.
func (t *Tracing) extract(ctx context.Context, h client.Headers) (context.Context, trace.SpanContext) {
	ambient := trace.SpanFromContext(ctx)
	remote := t.propagator.Extract(trace.ContextWithSpanContext(ctx, trace.SpanContext{}), carrier(h)) // without ambient, which it would return where the headers have nothing
	creation := trace.SpanContextFromContext(remote)
	if t.continues && creation.IsValid() {
		return remote, creation
	}
	return trace.ContextWithSpan(remote, ambient), creation
}

// errPanic is the outcome of a handler that has not returned.
var errPanic = errors.New("panic")

func end(span trace.Span, outcome error) {
	if outcome != nil {
		span.SetStatus(codes.Error, outcome.Error())
		span.SetAttributes(semconv.ErrorTypeKey.String(errorType(outcome)))
	}
	span.End()
}

// errorType is one of few words for an error.
func errorType(err error) string {
	for _, known := range []struct {
		kind error
		word string
	}{
		{errPanic, "panic"},
		{client.ErrUnroutable, "unroutable"}, // which is an ErrRefused too
		{client.ErrRefused, "refused"},
		{client.ErrUnknownOutcome, "unknown_outcome"}, // whatever its cause
		{context.DeadlineExceeded, "timeout"},
		{context.Canceled, "cancelled"},
	} {
		if errors.Is(err, known.kind) {
			return known.word
		}
	}
	return semconv.ErrorType(err).Value.AsString() // its Go type
}

// carrier lets propagators read and write headers.
type carrier client.Headers

// Get is propagation.TextMapCarrier.
func (c carrier) Get(key string) string {
	s, _ := c[key].(string)
	return s
}

// Set is propagation.TextMapCarrier.
func (c carrier) Set(key, value string) { c[key] = value }

// Keys is propagation.TextMapCarrier.
func (c carrier) Keys() []string {
	keys := make([]string, 0, len(c))
	for key := range c {
		keys = append(keys, key)
	}
	return keys
}
