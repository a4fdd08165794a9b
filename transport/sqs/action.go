package sqs

import (
	"slices"

	"github.com/triagemq/triagemq/transport/sqs/internal/codec"
)

// service is one of the two APIs on the port.
type service uint8

const (
	serviceSQS service = iota
	serviceSNS
)

// String returns the service's name in ARNs and signatures.
func (s service) String() string { return [...]string{"sqs", "sns"}[s] }

func (s service) layout() codec.Layout { return [...]codec.Layout{codec.Flattened, codec.Wrapped}[s] }

// allActions lists the actions of both services.
func allActions() []action {
	return slices.Concat(queueActions(), sendActions(), receiveActions(), moveTaskActions(), topicActions())
}

// action is one operation of an API. Its request and result structs describe it for both
// protocols; package codec explains their tags.
type action struct {
	service service
	name    string
	request *codec.Schema
	result  *codec.Schema // nil if the action has no result

	newRequest func() any
	handle     func(c *call, request any) (result any, err error)

	ignored *ignoredLimit
}

// noResult is the result type of an action that has none. Its handler returns a nil pointer. An
// action whose result is an empty element, such as TagResource, uses an empty struct of its own.
type noResult struct{}

// sqsAction declares an action of SQS. The handler is usually a method of call.
func sqsAction[Request, Result any](name string, handle func(*call, *Request) (*Result, error)) action {
	return newAction(serviceSQS, name, handle)
}

// snsAction declares an action of SNS.
func snsAction[Request, Result any](name string, handle func(*call, *Request) (*Result, error)) action {
	return newAction(serviceSNS, name, handle)
}

func newAction[Request, Result any](s service, name string, handle func(*call, *Request) (*Result, error)) action {
	a := action{
		service: s, name: name, request: codec.SchemaOf[Request](s.layout()),
		newRequest: func() any { return new(Request) },
		ignored:    new(ignoredLimit),
		handle: func(c *call, request any) (any, error) {
			result, err := handle(c, request.(*Request))
			if result == nil && err == nil {
				result = new(Result)
			}
			return result, err
		},
	}
	if _, none := any(new(Result)).(*noResult); !none {
		a.result = codec.SchemaOf[Result](s.layout())
	}
	return a
}
