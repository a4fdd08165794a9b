package node

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/hashicorp/go-hclog"
)

// The values of --log-format.
const (
	LogText = "text"
	LogJSON = "json"
)

// Logger returns a logger that writes each entry to w as exactly one line of printable
// characters, whatever text clients have put into the entry. If w is a file, a pipe or a socket
// that blocks, the logger does not wait for it (see logOutput).
func (c *Config) Logger(w io.Writer) hclog.Logger {
	direct := c.directLogger(w)
	if _, canBlock := w.(*os.File); !canBlock {
		return direct
	}
	return c.directLogger(&logOutput{w: w, reportDropped: func(lines int) {
		direct.Warn("dropped log lines because the log output was blocked", "lines", lines)
	}})
}

// directLogger is like Logger, but always waits for w.
func (c *Config) directLogger(w io.Writer) hclog.Logger {
	json := c.LogFormat == LogJSON
	return lineLogger{json: json, Logger: hclog.New(&hclog.LoggerOptions{
		Name: "triagemq", Level: hclog.LevelFromString(c.LogLevel), Output: lineWriter{w, json},
		JSONFormat: json, JSONEscapeDisabled: true,
	})}
}

// lineWriter escapes every unprintable character of an entry except the final newline. That
// includes control and bidirectional characters. hclog passes one whole entry to each Write.
type lineWriter struct {
	w    io.Writer
	json bool
}

func (l lineWriter) Write(entry []byte) (int, error) {
	line := make([]byte, 0, len(entry))
	for _, r := range string(bytes.TrimSuffix(entry, []byte("\n"))) {
		switch {
		case unicode.IsPrint(r):
			line = utf8.AppendRune(line, r)
		case l.json: // compact JSON has such characters only inside strings
			for _, unit := range utf16.AppendRune(nil, r) {
				line = fmt.Appendf(line, `\u%04x`, unit)
			}
		default:
			line = append(line, strings.Trim(strconv.QuoteRune(r), "'")...)
		}
	}
	if _, err := l.w.Write(append(line, '\n')); err != nil {
		return 0, err
	}
	return len(entry), nil
}

// lineLogger converts the values of an entry before hclog formats them. In JSON, hclog would write
// a duration as nanoseconds and most structs as {}, and would drop an entry that contains NaN. In
// text, it would spread a value over several lines, and a backslash before a quote would end the
// value early.
type lineLogger struct {
	hclog.Logger
	json bool
}

func (l lineLogger) Log(level hclog.Level, msg string, args ...any) {
	if level >= l.GetLevel() {
		l.Logger.Log(level, msg, l.fields(args)...)
	}
}

func (l lineLogger) fields(args []any) []any {
	out := make([]any, len(args))
	for i, arg := range args {
		out[i] = l.value(arg)
	}
	return out
}

func (l lineLogger) value(v any) any {
	var text string
	switch v := v.(type) {
	case bool, int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64, []string:
		return v
	case float64:
		if !math.IsNaN(v) && !math.IsInf(v, 0) {
			return v
		}
		text = fmt.Sprint(v)
	case hclog.Format:
		text = fmt.Sprintf(v[0].(string), v[1:]...)
	default:
		text = fmt.Sprint(v)
	}
	if !l.json && strings.ContainsAny(text, "\\\n") {
		return hclog.Quote(text)
	}
	return text
}

func (l lineLogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l lineLogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l lineLogger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l lineLogger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l lineLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l lineLogger) With(args ...any) hclog.Logger {
	return lineLogger{l.Logger.With(l.fields(args)...), l.json}
}

func (l lineLogger) Named(name string) hclog.Logger {
	return lineLogger{l.Logger.Named(name), l.json}
}

func (l lineLogger) ResetNamed(name string) hclog.Logger {
	return lineLogger{l.Logger.ResetNamed(name), l.json}
}

// CaptureDefaultLoggers sends to logger whatever libraries write to the process-wide loggers of
// log, log/slog and hclog, so that those lines have the configured format too.
func CaptureDefaultLoggers(logger hclog.Logger) {
	hclog.SetDefault(logger)
	log.SetFlags(0)
	log.SetOutput(logger.StandardWriter(&hclog.StandardLoggerOptions{InferLevels: true}))
}
