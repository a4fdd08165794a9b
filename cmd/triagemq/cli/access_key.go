package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func accessKeyCommand() Command {
	return Command{
		Name: "access-key", Args: "COMMAND", Summary: "list, create and revoke access keys for SQS and SNS clients",
		Commands: []Command{
			{Name: "list", Args: "[USER] [flags]", Summary: "list access keys", Run: listAccessKeys},
			{Name: "create", Args: "USER [flags]", Summary: "create an access key and print its secret", Run: createAccessKey,
				Help: "Creates a key with which SQS and SNS clients act as the user in one virtual host. The secret is shown only once. " +
					"Standard output has the two environment variables that AWS SDKs read. " +
					"Administrators can create keys for any user, and other users only for themselves.",
				Example: "triagemq access-key create mailer --vhost shop --description 'mail workers'\n" +
					"export $(triagemq access-key create mailer)"},
			{Name: "revoke", Args: "KEY-ID [flags]", Summary: "revoke an access key", Run: revokeAccessKey,
				Help: "Revokes an access key. When the command returns, every node refuses new requests that are signed with it."},
		},
	}
}

func listAccessKeys(in *Invocation) error {
	cmd := in.newAPICommand()
	vhost := addVHostFilter(cmd.fs)
	asJSON := cmd.fs.Bool("json", false, "print the keys as JSON")
	words, err := cmd.openBetween(0, 1)
	if err != nil {
		return err
	}
	path := api.Path("access-keys")
	if *vhost != "" {
		path = api.Path("access-keys", *vhost)
	}
	var all []json.RawMessage
	if err := cmd.Get(in.Context, path, &all); err != nil {
		return nameMissing(err, missingVHostOrKeys(*vhost))
	}
	listed := []json.RawMessage{}
	t := output.NewTable("KEY ID", "USER", "VHOST", "CREATED", "CREATED BY", "LAST USED", "DESCRIPTION")
	t.Wrap("DESCRIPTION")
	for _, raw := range all {
		var k schema.AccessKey
		if err := json.Unmarshal(raw, &k); err != nil {
			return fmt.Errorf("the response is not the expected JSON: %w", err)
		}
		if len(words) == 0 || k.User == words[0] {
			listed = append(listed, raw)
			created := time.UnixMilli(k.CreatedMillis).Format(time.DateTime)
			t.Row(k.ID, k.User, k.VHost, created, k.Creator, lastUse(&k), k.Description)
		}
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, listed)
	}
	t.Print(in.Stdout)
	return nil
}

// lastUse says when a key last signed a request, or returns "" if nothing is known.
func lastUse(k *schema.AccessKey) string {
	switch {
	case k.LastUsedMillis != 0:
		return time.UnixMilli(k.LastUsedMillis).Format(time.DateTime)
	case k.UnusedSinceMillis == 0:
		return ""
	case k.UnusedSinceMillis == k.CreatedMillis:
		return "never"
	}
	return "not since " + time.UnixMilli(k.UnusedSinceMillis).Format(time.DateTime)
}

// missingVHostOrKeys explains a "not found" error, which is also how an older node answers.
func missingVHostOrKeys(vhost string) string {
	if vhost == "" || vhost == "/" {
		return "this node does not support access keys, which need version 0.4, or the virtual host does not exist"
	}
	return doesNotExist("virtual host", vhost, "")
}

func createAccessKey(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	description := cmd.fs.String("description", "", "`text` that says what the key is for")
	asJSON := cmd.fs.Bool("json", false, "print the key as JSON")
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	var raw json.RawMessage
	if err := cmd.Post(in.Context, api.Path("access-keys", vhost, words[0]), map[string]string{"description": *description}, &raw); err != nil {
		return nameMissing(err, missingVHostOrKeys(vhost))
	}
	// Only an administrator can make this request, or create a key for a user without permissions.
	if isNotFound(cmd.Get(in.Context, api.Path("permissions", vhost, words[0]), new(json.RawMessage))) {
		in.warn(fmt.Sprintf("user %s has no permissions in virtual host %s, so the key works only after \"triagemq permission set\"", words[0], vhost))
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, raw)
	}
	var k schema.AccessKey
	if err := json.Unmarshal(raw, &k); err != nil {
		return fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	output.Printf(in.Stderr, "Created an access key for user %s in virtual host %s. The secret cannot be shown again.\n", k.User, k.VHost)
	_, err = output.Printf(in.Stdout, "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", k.ID, k.Secret)
	return err
}

func revokeAccessKey(in *Invocation) error {
	cmd := in.newAPICommand()
	var yes bool
	addYesFlag(cmd.fs, &yes)
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	var all []schema.AccessKey
	if err := cmd.Get(in.Context, api.Path("access-keys"), &all); err != nil {
		return nameMissing(err, missingVHostOrKeys(""))
	}
	// The argument is neither sent nor printed unless it is an ID, because it may be a secret.
	i := slices.IndexFunc(all, func(k schema.AccessKey) bool { return k.ID == words[0] })
	switch {
	case words[0] == "guest":
		return &exit.Error{Code: exit.Refused, Err: errors.New("the key guest is built in; to turn it off, delete the user guest or change that user's password")}
	case i < 0:
		return &exit.Error{Code: exit.Refused, Err: errors.New("there is no access key with this ID that you can manage; see \"triagemq access-key list\"")}
	}
	k := all[i]
	if err := in.confirm(yes, fmt.Sprintf("This will revoke access key %s of user %s. Continue?", k.ID, k.User)); err != nil {
		return err
	}
	return cmd.do(http.MethodDelete, api.Path("access-keys", k.VHost, k.User, k.ID), nil, resultTexts{
		done: "Revoked access key " + k.ID + ".", missing: doesNotExist("access key", k.ID, ""),
	})
}
