package http

import (
	"context"
	"encoding/base64"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// userBackend is the part of the broker that userHandlers uses.
type userBackend interface {
	Users() []fsm.UserView
	User(name string) (fsm.UserView, bool)
	PutUser(ctx context.Context, u broker.UserSpec) error
	DeleteUser(ctx context.Context, name string) error
	Permissions() []fsm.PermissionView
}

// userHandlers serves /api/users.
type userHandlers struct {
	broker       userBackend
	hashPassword func(password string) (broker.PasswordHash, error)
}

func userObject(u *fsm.UserView) object {
	return objectOf(schema.User{
		Name: u.Name, PasswordHash: u.Hash, HashingAlgorithm: u.Algorithm, Tags: orEmpty(u.Tags), Limits: userLimits(u),
	})
}

// orEmpty replaces a nil slice with an empty one, so that it encodes as [] and not as null.
func orEmpty(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

func (h *userHandlers) listUsers(r *request) (response, error) {
	users := h.broker.Users()
	items := make([]object, len(users))
	for i := range users {
		items[i] = userObject(&users[i])
	}
	return r.respondList(items)
}

// listUsersWithoutPermissions lists the users who have access to no virtual host.
func (h *userHandlers) listUsersWithoutPermissions(r *request) (response, error) {
	hasPermissions := map[string]bool{}
	for _, p := range h.broker.Permissions() {
		hasPermissions[p.User] = true
	}
	var items []object
	for _, u := range h.broker.Users() {
		if !hasPermissions[u.Name] {
			items = append(items, userObject(&u))
		}
	}
	return r.respondList(items)
}

func (h *userHandlers) findUser(r *request) (fsm.UserView, error) {
	u, found := h.broker.User(r.pathArgs["user"])
	if !found {
		return u, notFound()
	}
	return u, nil
}

func (h *userHandlers) getUser(r *request) (response, error) {
	u, err := h.findUser(r)
	if err != nil {
		return response{}, err
	}
	return r.respondObject(userObject(&u))
}

func (h *userHandlers) putUser(r *request) (response, error) {
	body := r.fields
	if body["tags"] == nil {
		return response{}, badRequest("tags_not_present")
	}
	_, findErr := h.findUser(r)
	if err := h.saveUser(r, r.pathArgs["user"], body); err != nil {
		return response{}, err
	}
	return respondPut(findErr == nil)
}

// saveUser creates or replaces a user from an object in the format of definitions. If the object
// has no password or hash, the user cannot log in with a password.
func (h *userHandlers) saveUser(r *request, name string, body fields) error {
	tags, _, err := body.stringList("tags")
	if err != nil {
		return err
	}
	password, err := h.parsePassword(body)
	if err != nil {
		return err
	}
	ctx, cancel := r.changeContext()
	defer cancel()
	return h.broker.PutUser(ctx, broker.UserSpec{Name: name, Password: password, Tags: tags})
}

func (h *userHandlers) parsePassword(body fields) (broker.PasswordHash, error) {
	plain, err := body.text("password")
	if err != nil {
		return broker.PasswordHash{}, err
	}
	if plain != "" {
		return h.hashPassword(plain)
	}
	hash := broker.PasswordHash{}
	if hash.Hash, err = body.text("password_hash"); err != nil {
		return hash, err
	}
	if hash.Algorithm, err = body.text("hashing_algorithm"); err != nil {
		return hash, err
	}
	if hash.Algorithm == "" {
		hash.Algorithm = broker.HashingOf(hash.Hash)
	}
	if _, err := base64.StdEncoding.DecodeString(hash.Hash); err != nil {
		return hash, badRequest([]any{"not_base64", hash.Hash})
	}
	if err := hash.Validate(); err != nil {
		return hash, badRequest(err.Error())
	}
	return hash, nil
}

func (h *userHandlers) deleteUser(r *request) (response, error) {
	u, err := h.findUser(r)
	if err != nil {
		return response{}, err
	}
	return r.runChange(func(ctx context.Context) error { return h.broker.DeleteUser(ctx, u.Name) })
}

// deleteUsers deletes the listed users, and ignores those that do not exist.
func (h *userHandlers) deleteUsers(r *request) (response, error) {
	body := r.fields
	names, given, err := body.stringList("users")
	if err != nil {
		return response{}, err
	}
	if !given {
		return response{}, badRequest("[{key_missing,users}]")
	}
	ctx, cancel := r.changeContext()
	defer cancel()
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if _, exists := h.broker.User(name); !exists {
			continue
		}
		if err := h.broker.DeleteUser(ctx, name); err != nil {
			return response{}, err
		}
	}
	return noContent()
}
