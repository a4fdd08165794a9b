package broker

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/internal/auth"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// AccessKey is a credential for signing SQS and SNS requests. It has the fields of
// fsm.AccessKeyView and Secret, which must never be logged.
type AccessKey = auth.AccessKey

// AccessKeySpec describes a new access key.
type AccessKeySpec struct {
	User, VHost string
	Description string
	Creator     string // the user who asks for the key
}

// revocationDelay is how long a revocation takes to reach every node. The margin allows for clocks
// that run at different rates.
const revocationDelay = auth.KeyStalenessMax + auth.KeyStalenessMax/10

// CreateAccessKey creates a key with a random ID and secret. When it returns, every node accepts
// the key. It returns the same errors as the methods in admin.go.
func (n *Node) CreateAccessKey(ctx context.Context, spec AccessKeySpec) (AccessKey, error) {
	id, secret := auth.NewKeyPair()
	err := n.administer(ctx, []string{spec.User, spec.VHost, spec.Description, spec.Creator}, func(ref command.Ref) command.Command {
		return &command.CreateAccessKey{Ref: ref, ID: id, Secret: secret, User: spec.User, VHost: spec.VHost, Description: spec.Description, Creator: spec.Creator}
	})
	if err != nil {
		return AccessKey{}, err
	}
	key, ok := keyDirectory{n}.AccessKey(id)
	if !ok {
		return AccessKey{}, &Refusal{Code: fsm.NotFound, Text: "the user or the virtual host was deleted while the key was being created"}
	}
	return key, nil
}

// RevokeAccessKey deletes a key. When it returns nil, no node accepts the key any more. It returns
// the same errors as the methods in admin.go.
func (n *Node) RevokeAccessKey(ctx context.Context, id string) error {
	err := n.administer(ctx, []string{id}, func(ref command.Ref) command.Command { return &command.RevokeAccessKey{Ref: ref, ID: id} })
	if err != nil {
		return err
	}
	// The wait ignores ctx, because an error would say that the key may still exist.
	<-time.After(revocationDelay)
	return nil
}

// AccessKeys lists the keys of a user, oldest first. An empty user selects all users, in the order
// of their names.
func (n *Node) AccessKeys(user string) (keys []fsm.AccessKeyView) {
	users := []fsm.UserView{{Name: user}}
	if user == "" {
		users = n.Users()
	}
	inChunks(n.replica, users, func(s *fsm.State, u fsm.UserView) { keys = append(keys, s.AccessKeys(u.Name)...) })
	return keys
}

// AccessKey describes one key, without its secret.
func (n *Node) AccessKey(id string) (fsm.AccessKeyView, bool) {
	key, ok := keyDirectory{n}.AccessKey(id)
	return key.AccessKeyView, ok
}

// LookUpAccessKey returns the key that a request from an address such as "127.0.0.1:51324" claims
// to be signed with. The caller must verify the signature. The result reflects every creation and
// revocation that has returned on any node, so it must not be cached.
//
// The error is ErrAccess if there is no such key or the client may not use it. Any other error
// means that this node cannot tell, for example because it has no leader.
func (n *Node) LookUpAccessKey(ctx context.Context, id, remoteAddr string) (AccessKey, error) {
	return n.keyring.LookUp(ctx, id, remoteAddr)
}

// isRevoked reports whether a key that LookUpAccessKey has returned no longer exists. It is false
// for an empty ID and for the built-in key, which the state does not store.
func isRevoked(s *fsm.State, id string) bool {
	if id == "" || id == auth.GuestKeyID {
		return false
	}
	_, _, exists := s.AccessKey(id)
	return !exists
}

// keyDirectory gives the keyring access to the secrets in a node's replica.
type keyDirectory struct{ *Node }

func (d keyDirectory) AccessKey(id string) (key AccessKey, ok bool) {
	d.replica.view(func(s *fsm.State) { key.AccessKeyView, key.Secret, ok = s.AccessKey(id) })
	return key, ok
}
