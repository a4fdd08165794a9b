package fsm

import "github.com/triagemq/triagemq/fsm/command"

// tokenCommand draws a command of a client that has logged in with a token.
func (g *entryGenerator) tokenCommand(ref command.Ref) command.Command {
	scopes := oneOf(g, []string{
		"", allScopes, allScopes, allScopes + " tag:administrator", "read:%2F/a write:*/*/k*", "tag:x",
	})
	lifetime := oneOf(g, []int64{0, 500, 60_000})
	conn := command.Ref{Conn: ref.Conn}
	switch g.n("token command", 1, 4) {
	case 1:
		open := command.OpenSession{Ref: conn, VHost: "/", User: "u"}
		return &command.OpenTokenSession{
			OpenSession: open, Shared: g.flag("shared"), Scopes: scopes, LifetimeMillis: lifetime,
		}
	case 2:
		return command.WithScopes(g.scheduleCommand(), scopes)
	}
	return &command.RenewSession{Ref: conn, Scopes: scopes, LifetimeMillis: lifetime}
}
