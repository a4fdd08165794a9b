package node

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/suggest"
)

const variablePrefix = "TRIAGEMQ_"

// envName returns the name of the environment variable for a flag.
func envName(flagName string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flagName, "-", "_"))
}

// settingsFromEnv returns the values of the TRIAGEMQ_ variables, keyed by flag name.
func settingsFromEnv(environ []string) map[string]string {
	env := map[string]string{}
	for _, kv := range environ {
		if k, v, ok := strings.Cut(kv, "="); ok && strings.HasPrefix(k, variablePrefix) {
			env[strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(k, variablePrefix)), "_", "-")] = v
		}
	}
	return env
}

// Misnomer is a probable misspelling: an unknown TRIAGEMQ_ environment variable, together with the
// most similar known one.
type Misnomer struct{ Variable, Nearest string }

// String returns an error message that suggests the known variable.
func (m Misnomer) String() string {
	return fmt.Sprintf("unknown environment variable %s: did you mean %s?", m.Variable, m.Nearest)
}

// otherVariables lists the known variables that are not server flags. They are the cluster secret,
// the variables of the CLI, which may share the server's environment, and the lock of "triagemq
// dev".
var otherVariables = []string{
	"cluster-secret", "url", "amqp", "user", "password", "password-file", "token-file", "ca-file",
	"database", "database-file", "dev-lock",
}

// injected matches the variables that Kubernetes sets in every pod for a service whose name begins
// with triagemq, except for TRIAGEMQ_PORT (see isInjected). A test checks that no setting has such
// a name.
var injected = regexp.MustCompile(`^TRIAGEMQ_(.+_)?(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$`)

// isInjected reports whether Kubernetes set the variable. For a name that ends in _PORT, the value
// decides: "tcp://10.0.0.1:5672" comes from Kubernetes, and a plain number from a user.
func isInjected(name, value string) bool {
	return injected.MatchString(name) || strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://")
}

// unknownVariables returns the TRIAGEMQ_ variables that are probably misspelled, in the order of
// the environment.
func unknownVariables(environ []string) (found []Misnomer) {
	var known []string
	Flags().VisitAll(func(f *flag.Flag) { known = append(known, envName(f.Name)) })
	for _, name := range otherVariables {
		known = append(known, envName(name))
	}
	for _, kv := range environ {
		name, value, _ := strings.Cut(kv, "=")
		if !strings.HasPrefix(name, variablePrefix) || slices.Contains(known, strings.ToUpper(name)) || isInjected(name, value) {
			continue
		}
		found = append(found, Misnomer{name, nearest(name, known)})
	}
	return found
}

// nearest returns the first known name that has name as a prefix, or else the one with the smallest
// edit distance.
func nearest(name string, known []string) string {
	if i := slices.IndexFunc(known, func(k string) bool { return strings.HasPrefix(k, name) }); i >= 0 {
		return known[i]
	}
	return slices.MinFunc(known, func(a, b string) int { return suggest.Distance(name, a) - suggest.Distance(name, b) })
}
