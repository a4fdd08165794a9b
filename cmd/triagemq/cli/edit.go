package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"
)

func editCommand() Command {
	return Command{
		Name: "edit", Args: "QUEUE ID [flags]", Summary: "replay one message with other headers or another body", Run: editMessage,
		Help: "Sends an edited copy of a message on: a dead letter to the queue where it failed, or any message to another queue. The message itself is kept in the queue triagemq.deleted for ten minutes, " +
			"and the command that is printed takes back both; triagemq message moves lists it. ID is as lists have it. What no flag names stays as it was.",
	}
}

// edits are what the flags change of a message.
type edits struct {
	set      map[string]string
	remove   []string
	bodyFile string
	to       string
}

func editMessage(in *Invocation) error {
	v := in.newVerb()
	e := edits{set: map[string]string{}}
	var vhost string
	addVHost(v.fs, &vhost)
	v.fs.Func("set-header", "set a header, `NAME=VALUE`; one that was a number or true or false stays that; may be given several times", func(value string) error {
		name, text, ok := strings.Cut(value, "=")
		if e.set[name] = text; !ok || name == "" {
			return fmt.Errorf("want NAME=VALUE")
		}
		return nil
	})
	v.fs.Func("remove-header", "remove the header of this `name`; may be given several times", func(value string) error {
		e.remove = append(e.remove, value)
		return nil
	})
	v.fs.StringVar(&e.bodyFile, "body-file", "", "`file` with another body; - is standard input")
	v.fs.StringVar(&e.to, "to", "", "`queue` that the copy goes to; without it, where the message failed")
	words, err := v.open(2)
	if err != nil {
		return err
	}
	var m messageAnswer
	path := apiPath("queues", vhost, words[0], "messages", words[1])
	if err := v.Get(in.Context, path, &m); err != nil {
		return err
	}
	body, err := e.body(in, &m)
	if err != nil {
		return err
	}
	var a struct{ Name, To string }
	if e.to != "" {
		path += "/replay?" + url.Values{"to": {e.to}}.Encode()
	} else {
		path += "/replay"
	}
	if err := v.Post(in.Context, path, body, &a); err != nil {
		return err
	}
	_, err = fmt.Fprintf(in.Stdout, "An edited copy went to %s.\nTo take it back: triagemq message undo %s%s\n", oneLine(a.To, 255), a.Name, vhostFlag(vhost))
	return err
}

// body is what the API takes.
func (e *edits) body(in *Invocation, m *messageAnswer) (map[string]any, error) {
	var now struct{ Headers map[string]any }
	_ = json.Unmarshal(m.Properties, &now) // a message without any has an array there
	headers := map[string]any{}
	for name, text := range e.set {
		headers[name] = likewise(text, now.Headers[name])
	}
	for _, name := range e.remove {
		if _, there := now.Headers[name]; !there {
			return nil, &Error{Refused, fmt.Errorf("the message has no header %q", name)}
		}
		headers[name] = nil
	}
	body := map[string]any{}
	if len(headers) > 0 {
		body["properties"] = map[string]any{"headers": headers}
	}
	if e.bodyFile == "" {
		return body, nil
	}
	b, err := readBytes(in, e.bodyFile)
	if err != nil {
		return nil, UsageErrorf("--body-file: %w", err)
	}
	body["payload"], body["payload_encoding"] = string(b), "string"
	if !utf8.Valid(b) {
		body["payload"], body["payload_encoding"] = base64.StdEncoding.EncodeToString(b), "base64"
	}
	return body, nil
}

// likewise is a text as a value of the kind that was there, where it can be one: consumers may count on it.
func likewise(text string, before any) any {
	var value any
	if json.Unmarshal([]byte(text), &value) == nil {
		switch before.(type) {
		case float64:
			if _, same := value.(float64); same {
				return json.Number(text)
			}
		case bool:
			if _, same := value.(bool); same {
				return value
			}
		}
	}
	return text
}
