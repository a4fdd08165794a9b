package broker

import (
	"context"

	"github.com/triagemq/triagemq/broker/internal/reply"
	"github.com/triagemq/triagemq/fsm"
)

// DirectReply is a message for RabbitMQ's direct reply-to. It travels from node to node outside the
// log, and arrives at most once. It has the fields Address, Properties (encoded as in a content
// header) and Body.
type DirectReply = reply.Message

// ReplyTaker is the front end's side of a reply address. Its method TakeReply(DirectReply) passes a
// reply to the client without blocking, and reports whether the client took it. The reply's memory
// is valid only during the call.
type ReplyTaker = reply.Receiver

// OpenReplyAddress creates an address to which the clients of any node can send replies, until
// CloseReplyAddress is called.
func (n *Node) OpenReplyAddress(t ReplyTaker) (address string) { return n.replies.Open(t) }

// CloseReplyAddress removes an address that was opened on this node. A call of its ReplyTaker may
// still be in progress when it returns.
func (n *Node) CloseReplyAddress(address string) { n.replies.Close(address) }

// ReplyRefused returns the reason why a user is not allowed to send replies, or "" if the user is
// allowed to. A reply counts as a publish to the default exchange, and is checked against this
// node's replica.
func (n *Node) ReplyRefused(who Principal) (why string) {
	n.replica.view(func(s *fsm.State) { why = s.WriteRefused(who, "") })
	return why
}

// SendReply sends a reply to its address. If too much is queued for the destination node, it blocks
// for up to a few seconds and then drops the reply.
//
// If outcome is not nil, it is called exactly once with whether the requester's front end took the
// reply. The call may happen before SendReply returns, or up to 5 s later on another goroutine.
func (n *Node) SendReply(ctx context.Context, r DirectReply, outcome func(taken bool)) {
	n.replies.Send(ctx, r, outcome)
}

// ReplyAddressOpen reports whether a reply to an address would reach its requester.
func (n *Node) ReplyAddressOpen(ctx context.Context, address string) bool {
	return n.replies.IsOpen(ctx, address)
}

// Posted handles a datagram that another node has sent with Log.Post. It does not block.
func (n *Node) Posted(from string, datagram []byte) { n.replies.Receive(from, datagram) }

// PostsLost fails the replies that are in flight to a node, because datagrams to it were lost.
func (n *Node) PostsLost(node string) { n.replies.Lost(node) }

// replyNetwork implements reply.Network with the node's log, which is set only when Run is called.
type replyNetwork struct{ node *Node }

func (r replyNetwork) Self() string { return r.node.self }
func (r replyNetwork) Ready() bool  { return r.node.isAttached() }

func (r replyNetwork) Post(ctx context.Context, node string, datagram []byte) error {
	return r.node.log.Post(ctx, node, datagram)
}
