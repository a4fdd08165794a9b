package broker

import (
	"context"

	"github.com/triagemq/triagemq/broker/internal/auth"
)

// AccessKey is a credential for signing SQS and SNS requests. It has the fields of
// fsm.AccessKeyView and Secret, which must never be logged.
type AccessKey = auth.AccessKey

// LookUpAccessKey returns the key that a request from an address such as "127.0.0.1:51324" claims
// to be signed with. The caller must verify the signature. The result reflects every creation and
// revocation that has returned on any node, so it must not be cached.
//
// The error is ErrAccess if there is no such key or the client may not use it. Any other error
// means that this node cannot tell, for example because it has no leader.
func (n *Node) LookUpAccessKey(ctx context.Context, id, remoteAddr string) (AccessKey, error) {
	return n.keyring.LookUp(ctx, id, remoteAddr)
}

// keyDirectory gives the keyring access to the secrets in a node's replica.
type keyDirectory struct{ *Node }

// AccessKey finds no key, because the state does not store any yet.
func (keyDirectory) AccessKey(string) (AccessKey, bool) { return AccessKey{}, false }
