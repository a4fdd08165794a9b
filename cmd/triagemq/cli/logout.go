package cli

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/login"
)

// Logout returns the logout command, which removes the tokens that Login has stored.
func Logout() Command {
	return Command{
		Name: "logout", Args: "[flags]", Summary: "remove the tokens that login has stored", Run: signOut,
		Help: "Removes the stored tokens for the cluster at --url, and asks the provider to revoke the refresh " +
			"token. The cluster need not be running.",
		Example: "triagemq logout --url https://mq.example.com:15671\ntriagemq logout --all",
	}
}

func signOut(in *Invocation) error {
	fs := in.Flags()
	options := in.clusterFlags(fs)
	all := fs.Bool("all", false, "sign out of all clusters")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	c, err := options.Open()
	if err != nil {
		return err
	}
	addresses, where := c.URLs, strings.Join(c.URLs, ", ")
	if *all {
		addresses, where = nil, "any cluster"
	}
	store := login.UserStore(in.Getenv)
	wasCorrupt := store.IsCorrupt()
	removed, err := store.Remove(in.Context, addresses)
	if err != nil {
		return err
	}
	if wasCorrupt {
		output.Printf(in.Stdout, "Removed the corrupt file %s. Its tokens could not be revoked.\n", store.Path())
	} else if len(removed) == 0 {
		output.Printf(in.Stdout, "You are not signed in to %s.\n", where)
	}
	for _, l := range removed {
		if err := l.Revoke(in.Context); err != nil {
			in.warn(fmt.Sprintf("the tokens were removed here, but not revoked: %v", err))
		}
		output.Printf(in.Stdout, "Signed out of %s.\n", strings.Join(l.Given, ", "))
	}
	return nil
}
