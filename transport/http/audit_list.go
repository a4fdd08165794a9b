package http

import (
	"errors"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// auditRetention is how long audit entries are listed. The list has to filter by age, because the
// state machine drops old entries only when it adds a new one.
const auditRetention = 90 * 24 * time.Hour

var (
	auditLimitParam = intParam("limit", 100, 0, 1000)
	auditUserParam  = textParam("user", command.ShortStringBytesMax)
	auditVHostParam = textParam("vhost", command.ShortStringBytesMax)
	auditAfterParam = &param[uint64]{name: "after", decode: func(text string) (uint64, error) {
		serial, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return 0, errors.New(`must be the value of "next" in an earlier response`)
		}
		return serial, nil
	}}
	auditParams = []parameter{auditLimitParam, auditUserParam, auditVHostParam, auditAfterParam}
)

// listAudit responds with one page of the audit log, newest entry first.
func listAudit(r *request) (response, error) {
	limit, before := auditLimitParam.get(r), auditAfterParam.get(r)
	user, vhost, oldest := auditUserParam.get(r), auditVHostParam.get(r), time.Now().Add(-auditRetention).UnixMilli()
	entries, page := []fsm.ActView{}, schema.AuditPage{Items: []schema.AuditEntry{}}
	r.view(func(s *fsm.State) {
		s.Acts(before, func(a *fsm.ActView) bool {
			if a.TimeMillis < oldest {
				return false
			}
			if user != "" && a.User != user || vhost != "" && a.VHost != vhost {
				return true
			}
			if len(entries) == max(limit, 1) {
				page.Next = strconv.FormatUint(before, 10)
				return false
			}
			entries, before = append(entries, *a), a.Serial
			return true
		})
	})
	for _, a := range entries {
		page.Items = append(page.Items, schema.AuditEntry{
			TimeMillis: a.TimeMillis, User: a.User, Address: a.Address, Node: a.Node, Action: a.Method, Path: a.Path,
			Query: a.Query, VHost: a.VHost, Refused: int(a.Refused), What: r.server.describeAuditEntry(&a),
		})
	}
	return ok(objectOf(page))
}

// describeAuditEntry returns a human-readable description, such as "pause queue emails". An entry
// for a route that this version does not have is described by its method and path.
func (s *Server) describeAuditEntry(a *fsm.ActView) string {
	fallback := a.Method + " " + a.Path
	u, err := url.Parse(a.Path)
	if err != nil {
		return fallback
	}
	parts, err := pathSegments(u)
	if err != nil {
		return fallback
	}
	rt, args, _ := matchRoute(s.routes, a.Method, parts)
	if rt == nil || rt.action == "" {
		return fallback
	}
	description, query := rt.action, splitQuery(a.Query)
	var replacements, others []string
	for name, value := range args {
		replacements = append(replacements, "{"+name+"}", value)
	}
	for _, p := range query {
		if strings.Contains(description, "{"+p.name+"}") {
			replacements = append(replacements, "{"+p.name+"}", p.value)
		} else if p.name != "after" && p.name != "background" && p.name != "up_to" && !(p.name == "rate" && p.value == "0") {
			// The parameters excluded above affect only how a change runs, not what it changes.
			others = append(others, p.name+"="+p.value)
		}
	}
	// These defaults apply if the entry's query lacks the parameter.
	replacements = append(replacements, "{action}", "act on", "{consumer}", "?")
	vhostSuffix := ""
	if !strings.Contains(description, "{vhost}") && a.VHost != "" && a.VHost != "/" {
		vhostSuffix = " in virtual host " + a.VHost
	}
	description = strings.NewReplacer(replacements...).Replace(description) + vhostSuffix
	if len(others) > 0 {
		description += " (" + strings.Join(others, ", ") + ")"
	}
	return description
}

type queryPair struct{ name, value string }

// splitQuery returns the parameters of a query in order. The last one may have been truncated, so a
// value that cannot be decoded is returned as it is.
func splitQuery(query string) (pairs []queryPair) {
	for part := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(part, "=")
		decoded, err := url.QueryUnescape(value)
		if err != nil {
			decoded = value
		}
		if name != "" {
			pairs = append(pairs, queryPair{name, decoded})
		}
	}
	return pairs
}
