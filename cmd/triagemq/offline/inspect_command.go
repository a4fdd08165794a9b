package offline

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// commandInfo describes a state machine command and its arguments, for text and JSON output.
type commandInfo struct {
	Kind  string `json:"kind"`
	Bytes int    `json:"bytes"`
	// Connection, Channel and Incarnation identify the channel that sent the command. Incarnation
	// numbers the channels that a connection has opened, because channel numbers are reused. For an
	// operator call, Connection is 0 and Incarnation is the number of the call.
	Connection  uint32         `json:"connection,omitempty"`
	Channel     uint16         `json:"channel,omitempty"`
	Incarnation uint32         `json:"incarnation,omitempty"`
	Arguments   map[string]any `json:"arguments,omitempty"` // nonzero fields, by name
	Commands    []commandInfo  `json:"commands,omitempty"`  // the commands in a transaction
	order       []string       // the keys of Arguments in field order
}

// describeCommand describes a command's fields. It includes message bodies only if bodies is set,
// and never includes password hashes.
func describeCommand(c *command.Info, bodies bool) commandInfo {
	info := commandInfo{Kind: c.Kind.String(), Bytes: c.SizeBytes, Arguments: map[string]any{}}
	v := reflect.ValueOf(c.Command).Elem()
	for _, f := range reflect.VisibleFields(v.Type()) {
		if f.Anonymous {
			continue // Its fields follow one by one, so that a body among them stays hidden.
		}
		name, field := f.Name, v.FieldByIndex(f.Index)
		switch value := field.Interface().(type) {
		case command.Ref:
			info.Connection, info.Channel, info.Incarnation = value.Conn, value.Channel, value.Incarnation
			continue
		case []byte:
			switch tx := c.Command.(type) {
			case *command.Tx:
				info.transaction(tx, bodies)
			case *command.TryTx:
				info.transaction((*command.Tx)(tx), bodies)
			default:
				info.add(name, describeBytes(name, value, bodies))
			}
			continue
		}
		switch {
		case field.IsZero():
		case name == "Hash" || name == "Secret":
			info.add(name, "(hidden)")
		default:
			info.add(name, field.Interface())
		}
	}
	return info
}

func (i *commandInfo) add(name string, value any) {
	if value != nil {
		i.order = append(i.order, name)
		i.Arguments[name] = value
	}
}

func (i *commandInfo) transaction(tx *command.Tx, bodies bool) {
	commands, err := command.DecodeAll(tx.Commands)
	for _, c := range commands {
		i.Commands = append(i.Commands, describeCommand(&c, bodies))
	}
	if err != nil {
		i.add("Fault", err.Error())
	}
}

// describeBytes decodes a byte field according to its name. It returns nil if there is nothing to
// show.
func describeBytes(name string, b []byte, bodies bool) any {
	switch {
	case name == "Body" && !bodies:
		return fmt.Sprintf("(%d bytes)", len(b))
	case len(b) == 0:
		return nil
	case name == "Arguments" || name == "Details" || name == "Definition":
		if t, _, err := content.DecodeTable(b); err == nil {
			return describeTable(t)
		}
	case name == "Properties":
		if p, err := content.DecodeProperties(b); err == nil {
			return describeProperties(p)
		}
	case name == "Value":
		if json.Valid(b) {
			return json.RawMessage(b)
		}
	}
	return textOrHex(b)
}

// textOrHex returns b as a string if it is valid UTF-8, and in hexadecimal otherwise.
func textOrHex(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	return fmt.Sprintf("0x%x", b)
}

// printCommand writes a command on one line, followed by the commands of a transaction.
func printCommand(w io.Writer, c *commandInfo, indent string) {
	output.Printf(w, "%s%s", indent, c.Kind)
	switch {
	case c.Channel != 0:
		output.Printf(w, " on %d.%d", c.Connection, c.Channel)
		if c.Incarnation > 1 {
			output.Printf(w, "#%d", c.Incarnation)
		}
	case c.Connection != 0:
		output.Printf(w, " on %d", c.Connection)
	}
	var args []string
	for _, name := range c.order {
		args = append(args, name+"="+formatValue(c.Arguments[name]))
	}
	output.Printf(w, " %s, %d bytes\n", strings.Join(args, " "), c.Bytes)
	for _, sub := range c.Commands {
		printCommand(w, &sub, indent+"  ")
	}
}

// formatValue formats an argument without line breaks.
func formatValue(value any) string {
	switch v := value.(type) {
	case string:
		if q := strconv.Quote(v); len(q) > len(v)+2 || v == "" || strings.Contains(v, " ") {
			return q
		}
		return v
	case json.RawMessage:
		return string(v)
	}
	b, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprintf("%v", value)
	}
	return string(b)
}
