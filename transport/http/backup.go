package http

import (
	"context"
	"errors"
	nethttp "net/http"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/broker"
)

// backupBackend is the part of the broker that backupHandlers uses.
type backupBackend interface {
	OpenBackup(ctx context.Context) (*broker.Backup, error)
	OpenBackupAllowingStale(ctx context.Context) (*broker.Backup, error)
}

// backupHandlers serves /api/backup and /api/backups.
type backupHandlers struct {
	broker backupBackend
	nodes  *nodeHandlers
}

// stallTimeout is how long one write of a streamed response may block.
const stallTimeout = 2 * time.Minute

// allowStaleParam accepts a backup that may lack confirmed messages.
var allowStaleParam = boolParam("allow_stale")

// getBackup streams a backup of the whole broker. The response has no Content-Length. A truncated
// stream is recognizable because it lacks the backup's trailer.
func (h *backupHandlers) getBackup(r *request) (response, error) {
	open := h.broker.OpenBackup
	if allowStaleParam.get(r) {
		open = h.broker.OpenBackupAllowingStale
	}
	b, err := open(r.ctx())
	if errors.Is(err, broker.ErrBackupMayBeStale) {
		return response{}, &apiError{
			status: nethttp.StatusServiceUnavailable, code: "may_be_stale",
			reason: err.Error() + "; use another node, or add --allow-stale (allow_stale=true in the API) " +
				"to accept an incomplete backup",
		}
	}
	if errors.Is(err, broker.ErrBusy) {
		return response{}, unavailable("this node is already writing as many backups as it allows; wait, or use another node")
	}
	if err != nil {
		return response{}, unavailable(err.Error())
	}
	return response{raw: func(w nethttp.ResponseWriter) {
		defer b.Close()
		header := w.Header()
		header.Set("Content-Type", "application/octet-stream")
		header.Set("Cache-Control", "no-store")
		// Clients use the size to show their progress.
		header.Set("X-Triagemq-State-Bytes", strconv.FormatInt(b.SizeBytes, 10))
		if b.MayBeStale {
			header.Set("X-Triagemq-May-Be-Stale", "true")
		}
		start := time.Now()
		out, stop := r.newStallWriter(w)
		defer stop()
		n, err := b.WriteTo(out)
		if err != nil {
			r.server.log.Warn("a backup was interrupted", "user", r.identity.User, "bytes", n, "error", err)
			// Abort the connection, so that the client cannot mistake the response for a complete
			// one.
			panic(nethttp.ErrAbortHandler)
		}
		r.server.log.Info("backup written", "user", r.identity.User, "index", b.Header.Index, "bytes", n, "seconds", time.Since(start).Seconds())
	}}, nil
}

// newStallWriter returns a writer for a response that may take any time, as long as the client
// keeps reading and the server is not closed. The caller must call stop when it is done.
func (r *request) newStallWriter(w nethttp.ResponseWriter) (out *stallWriter, stop func() bool) {
	// Errors from the controller are ignored, because a test's recorder has no deadlines.
	c := nethttp.NewResponseController(w)
	// An expired read deadline would cancel the request's context.
	_ = c.SetReadDeadline(time.Time{})
	out = &stallWriter{w: w, controller: c, serverCtx: r.server.ctx}
	return out, context.AfterFunc(out.serverCtx, func() { _ = c.SetWriteDeadline(time.Unix(1, 0)) })
}

// stallWriter extends the write deadline by stallTimeout before each write.
type stallWriter struct {
	w          nethttp.ResponseWriter
	controller *nethttp.ResponseController
	serverCtx  context.Context
}

func (s *stallWriter) Write(b []byte) (int, error) {
	_ = s.controller.SetWriteDeadline(time.Now().Add(stallTimeout))
	// Check after setting the deadline, which may have overwritten the one that Server.Close set.
	if err := s.serverCtx.Err(); err != nil {
		return 0, err
	}
	return s.w.Write(b)
}
