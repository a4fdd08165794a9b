package http

import (
	"context"
	"fmt"
	"maps"
	nethttp "net/http"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// accessKeyBackend is the part of the broker that accessKeyHandlers uses. Only the creation of a
// key returns a secret.
type accessKeyBackend interface {
	AccessKeys(user string) []fsm.AccessKeyView
	AccessKey(id string) (fsm.AccessKeyView, bool)
	CreateAccessKey(ctx context.Context, spec broker.AccessKeySpec) (broker.AccessKey, error)
	RevokeAccessKey(ctx context.Context, id string) error
	KeyUses(ctx context.Context, nodes []string) broker.KeyUses
}

// accessKeyHandlers serves /api/access-keys. Administrators manage all keys, and other management
// users manage their own.
type accessKeyHandlers struct {
	broker accessKeyBackend
	nodes  *nodeHandlers
}

// requireKeyCreator admits administrators, and the user in the path if they have permissions in the
// virtual host in the path.
func requireKeyCreator(r *request) error {
	if r.isStoredUser(r.pathArgs["user"]) && !r.isAdministrator() {
		return requireVHostAccess(r)
	}
	return requireAdminAndVHost(r)
}

func describeAccessKey(k *fsm.AccessKeyView) schema.AccessKey {
	return schema.AccessKey{
		ID: k.ID, User: k.User, VHost: k.VHost, Description: k.Description,
		CreatedMillis: k.CreatedMillis, Creator: k.Creator,
	}
}

func (h *accessKeyHandlers) listKeys(r *request) (response, error) {
	user := r.pathArgs["user"]
	if !r.isAdministrator() {
		if !r.identity.IsStored() {
			return r.respondList(nil)
		}
		user = r.identity.User
	}
	uses := h.broker.KeyUses(r.ctx(), h.nodes.runningNodes(r.ctx()))
	var items []object
	for _, k := range h.broker.AccessKeys(user) {
		if r.vhost() != "" && k.VHost != r.vhost() {
			continue
		}
		key := describeAccessKey(&k)
		key.LastUsedMillis = uses.LastMillis[k.ID]
		if key.LastUsedMillis == 0 {
			key.UnusedSinceMillis = uses.UnusedSince(&k)
		}
		items = append(items, objectOf(key))
	}
	return r.respondList(items)
}

func (h *accessKeyHandlers) createKey(r *request) (response, error) {
	for _, name := range slices.Sorted(maps.Keys(r.fields)) {
		if name != "description" {
			return response{}, badRequest(fmt.Sprintf(`unknown field %q; the only field is "description"`, excerpt(name)))
		}
	}
	description, err := r.fields.shortString("description")
	if err != nil {
		return response{}, err
	}
	ctx, cancel := r.changeContext()
	defer cancel()
	key, err := h.broker.CreateAccessKey(ctx, broker.AccessKeySpec{
		User: r.pathArgs["user"], VHost: r.vhost(), Description: description, Creator: r.identity.User,
	})
	if err != nil {
		return response{}, err
	}
	created := describeAccessKey(&key.AccessKeyView)
	created.Secret, created.UnusedSinceMillis = key.Secret, key.CreatedMillis
	body := objectOf(created)
	header := jsonHeader()
	header.Set("Cache-Control", "no-store")
	return response{status: nethttp.StatusCreated, encoded: append(appendJSON(nil, body), '\n'), header: header}, nil
}

func (h *accessKeyHandlers) revokeKey(r *request) (response, error) {
	key, found := h.broker.AccessKey(r.pathArgs["id"])
	if !found || key.User != r.pathArgs["user"] || key.VHost != r.vhost() {
		return response{}, notFound()
	}
	return r.runChange(func(ctx context.Context) error { return h.broker.RevokeAccessKey(ctx, key.ID) })
}
