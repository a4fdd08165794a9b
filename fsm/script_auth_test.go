package fsm

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

// This file defines the script commands for virtual hosts, users, permissions and tokens. Without
// scopes, a token has the rights of its stored user, and without a lifetime it never expires.
//
//	token-session AT user=U [vhost=V] [scopes=TEXT] [lifetime=MILLIS] [shared]
//	renew-token AT [scopes=TEXT] [lifetime=MILLIS]

func tokenCommandOf(l *scriptLine, ref command.Ref, _ string) command.Command {
	switch l.verb {
	case "token-session":
		open := command.OpenSession{Ref: ref, VHost: l.text("vhost", "/"), User: l.text("user", ""), Name: "client", CancelNotify: true}
		return &command.OpenTokenSession{
			OpenSession: open, Shared: l.has("shared"), Scopes: l.text("scopes", ""), LifetimeMillis: l.integer("lifetime"),
		}
	case "renew-token":
		return &command.RenewSession{Ref: ref, Scopes: l.text("scopes", ""), LifetimeMillis: l.integer("lifetime")}
	}
	return nil
}

// operatorCommandOf builds a command on virtual hosts, users or permissions.
func operatorCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	vhost := l.text("vhost", "/")
	switch l.verb {
	case "put-vhost":
		return &command.PutVHost{Ref: ref, Name: name, Description: l.text("description", ""), DefaultQueueType: l.text("type", ""),
			Creator: l.text("creator", ""), Tags: l.list("tags")}
	case "delete-vhost":
		return &command.DeleteVHost{Ref: ref, Name: name}
	case "vhost-limits":
		return &command.PutVHostLimits{Ref: ref, VHost: name, MaxConnections: l.limit("connections"), MaxQueues: l.limit("queues")}
	case "quota":
		return &command.PutQuota{Ref: ref, VHost: l.text("vhost", "/"), Name: name, Value: l.limit("value")}
	case "end-session":
		return &command.EndSession{Ref: ref, Node: l.text("node", "n1"), Boot: l.number("boot", 1), Conn: uint32(l.number("conn", 0)), Reason: l.text("reason", "")}
	case "init-users":
		return &command.InitUsers{Ref: ref, Name: name, Hash: l.text("hash", ""), Algorithm: l.text("algorithm", "")}
	case "put-user":
		return &command.PutUser{Ref: ref, Name: name, Hash: l.text("hash", ""), Algorithm: l.text("algorithm", ""), Tags: l.list("tags")}
	case "delete-user":
		return &command.DeleteUser{Ref: ref, Name: name}
	case "user-limits":
		return &command.PutUserLimits{Ref: ref, User: name, MaxConnections: l.limit("connections"), MaxChannels: l.limit("channels")}
	case "permit":
		return &command.PutPermission{Ref: ref, VHost: vhost, User: name, Configure: l.text("configure", ""), Write: l.text("write", ""), Read: l.text("read", "")}
	case "forbid":
		return &command.DeletePermission{Ref: ref, VHost: vhost, User: name}
	case "permit-topic":
		return &command.PutTopicPermission{Ref: ref, VHost: vhost, User: name, Exchange: l.text("exchange", ""), Write: l.text("write", ""), Read: l.text("read", "")}
	case "forbid-topic":
		return &command.DeleteTopicPermission{Ref: ref, VHost: vhost, User: name, Exchange: l.text("exchange", ""), AllExchanges: l.has("all")}
	}
	return nil
}

// list reads a comma-separated value.
func (l *scriptLine) list(key string) []string {
	if v := l.text(key, ""); v != "" {
		return strings.Split(v, ",")
	}
	return nil
}

// limit reads a limit. An absent key means no limit.
func (l *scriptLine) limit(key string) int64 {
	n, err := strconv.ParseInt(l.text(key, "-1"), 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

// showAuth returns the output of "show users", "show permissions" or "show vhosts".
func showAuth(s *State, what string) string {
	var text strings.Builder
	switch what {
	case "users":
		for _, u := range s.Users() {
			fmt.Fprintf(&text, "%s hash=%q algorithm=%q tags=%v connections=%d/%d channels=%d/%d\n", u.Name, u.Hash, u.Algorithm, u.Tags,
				u.Connections, u.MaxConnections, u.Channels, u.MaxChannels)
		}
	case "permissions":
		for _, p := range s.Permissions() {
			fmt.Fprintf(&text, "%s%s configure=%q write=%q read=%q\n", inVHost(p.VHost), p.User, p.Configure, p.Write, p.Read)
		}
		for _, p := range s.TopicPermissions() {
			fmt.Fprintf(&text, "%s%s topic %s write=%q read=%q\n", inVHost(p.VHost), p.User, p.Exchange, p.Write, p.Read)
		}
	case "vhosts":
		for _, v := range s.VHosts() {
			fmt.Fprintf(&text, "%s %q type=%q tags=%v connections=%d/%d queues=%d/%d\n", v.Name, v.Description, v.DefaultQueueType, v.Tags,
				v.Connections, v.MaxConnections, v.Queues, v.MaxQueues)
		}
	}
	return text.String()
}
