package http

import (
	"context"
	nethttp "net/http"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/httpport"
)

// stateBackend is the part of the broker that gives every request access to the replicated state.
type stateBackend interface {
	CatchUp(ctx context.Context)
	Operate(ctx context.Context, build func(ref command.Ref) command.Command) (fsm.Effect, error)
	View(f func(s *fsm.State))
	ClusterMillis() int64
}

// request is one call of the management API. Its handler sees only what its route declares.
type request struct {
	server   *Server
	http     *nethttp.Request
	route    *route
	exchange *httpport.Exchange

	identity broker.Identity
	trusted  bool // The connection counts among those of applications; see httpport.Conn.Trust.
	// accessibleVHosts caches the virtual hosts in which the user has permissions. It is nil until
	// it is needed.
	accessibleVHosts map[string]bool
	parsed           atomic.Pointer[broker.Principal] // the last result of principal that had scopes

	pathArgs map[string]string // values of the path's wildcards
	query    string            // still encoded; includes the fields of a paramsBody
	params   map[parameter]any // see param.get
	requestBody
}

// requestBody is a request's body in the form that the route's bodyRule asks for.
type requestBody struct {
	fields      fields
	definitions *definitionsDoc
	enqueue     enqueueRequest
	rawBody     []byte
}

func (r *request) ctx() context.Context { return r.http.Context() }

func (r *request) vhost() string { return r.pathArgs["vhost"] }

// clusterTime returns the time of the log, which does not depend on this node's clock.
func (r *request) clusterTime() time.Time { return time.UnixMilli(r.server.broker.ClusterMillis()) }

// view calls f with this node's replicated state, under the state's lock.
func (r *request) view(f func(s *fsm.State)) { r.server.broker.View(f) }

// operate submits an administrative command to the log and waits for its outcome. It first checks
// that the given names from the request fit in a short string, because the command could not be
// encoded otherwise.
func (r *request) operate(names []string, build func(ref command.Ref) command.Command) error {
	for _, s := range names {
		if len(s) > command.ShortStringBytesMax {
			return badRequest("a name is longer than 255 bytes")
		}
	}
	if err := r.server.checkStranded(); err != nil {
		return err
	}
	ctx, cancel := r.changeContext()
	defer cancel()
	_, err := r.server.broker.Operate(ctx, build)
	return err
}

// changeContext returns the request's context, limited to outcomeTimeout.
func (r *request) changeContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.ctx(), outcomeTimeout)
}

// runChange calls change with a timeout of outcomeTimeout, and responds with 204 on success.
func (r *request) runChange(change func(ctx context.Context) error) (response, error) {
	ctx, cancel := r.changeContext()
	defer cancel()
	if err := change(ctx); err != nil {
		return response{}, err
	}
	return noContent()
}
