package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func clusterStatus(in *Invocation) error {
	fs := in.Flags()
	flags := in.ClientFlags(fs)
	asJSON := fs.Bool("json", false, "print the status as JSON")
	watch := fs.Bool("watch", false, "refresh every two seconds until you press Ctrl-C")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if *watch && *asJSON {
		return exit.UsageErrorf("--watch and --json cannot be used together")
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	if *watch {
		return watchLoop(in, c, func(ctx context.Context) (func() error, error) {
			status, err := api.GetClusterFromAll(ctx, c)
			return func() error { printStatus(in.Stdout, &status); return healthError(&status) }, err
		})
	}
	status, err := api.GetClusterFromAll(in.Context, c)
	if err != nil {
		return err
	}
	if *asJSON {
		if err := output.PrintJSON(in.Stdout, status.Raw); err != nil {
			return err
		}
	} else {
		printStatus(in.Stdout, &status)
	}
	return healthError(&status)
}

// healthError returns an error with the exit code exit.Unhealthy if the cluster has warnings. The
// error has no text, because the warnings have already been printed.
func healthError(s *api.ClusterStatus) error {
	if len(s.Warnings) > 0 {
		return &exit.Error{Code: exit.Unhealthy}
	}
	return nil
}

func printStatus(w io.Writer, s *api.ClusterStatus) {
	facts := output.NewFields()
	facts.Row("Reported by", s.Asked)
	leader := "none"
	if s.Leader != "" {
		leader = fmt.Sprintf("%s, term %d", s.Leader, s.Term)
	}
	facts.Row("Leader", leader)
	q := s.Quorum
	facts.Row("Quorum", fmt.Sprintf("%d of %d voters reachable, %d needed; tolerates %s", q.Reachable, q.Voters, q.Needed, output.Count(q.MayFail, "node failure")))
	if slices.ContainsFunc(s.Nodes, func(m api.Member) bool { return s.Role(&m) == "spare" }) {
		facts.Row("Voters", fmt.Sprintf("at most %d; the other nodes are spares", s.VotersMax))
	}
	addSiteRows(facts, s)
	facts.Row("Digests", string(s.Digests))
	if s.FeatureLevel != 0 {
		facts.Row("Feature level", featureLevelText(s))
	}
	facts.Print(w)
	output.Println(w)
	t := newNodeTable(s, "NODE", "ROLE", "STATE", "APPLIED", "BEHIND", "ALARMS", "VERSION")
	for _, m := range s.Nodes {
		if m.State == "unreachable" {
			t.addNode(&m, m.ID, s.Role(&m), api.State(&m), "", "", "", m.Version)
			continue
		}
		t.addNode(&m, m.ID, s.Role(&m), api.State(&m), m.AppliedIndex, m.Behind, strings.Join(m.Alarms, ","), m.Version)
	}
	t.Print(w)
	output.Println(w)
	if len(s.Warnings) == 0 {
		output.Println(w, "Healthy.")
		return
	}
	for _, x := range s.Warnings {
		for line := range strings.SplitSeq(wrapForTerminal(w, fmt.Sprintf("WARNING %s: %s", x.Code, x.Text)), "\n") {
			output.Println(w, line)
		}
	}
	output.Printf(w, "\nRun \"triagemq doctor\" to see the impact on messages and what to do.\n")
}

// featureLevelText returns the feature level, along with the parameter that limits it, if any.
func featureLevelText(s *api.ClusterStatus) string {
	switch {
	case s.FeatureLevelMax == 0:
		return fmt.Sprint(s.FeatureLevel)
	case s.FeatureLevelMax > s.FeatureLevel:
		return fmt.Sprintf("%d; feature_level_max allows up to %d", s.FeatureLevel, s.FeatureLevelMax)
	}
	return fmt.Sprintf("%d, held there by feature_level_max", s.FeatureLevel)
}

func listMembers(in *Invocation) error {
	fs := in.Flags()
	flags := in.ClientFlags(fs)
	asJSON := fs.Bool("json", false, "print the members as JSON")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	status, err := api.GetCluster(in.Context, c)
	if err != nil {
		return err
	}
	if *asJSON {
		var whole struct{ Nodes json.RawMessage }
		if err := json.Unmarshal(status.Raw, &whole); err != nil {
			return err
		}
		return output.PrintJSON(in.Stdout, whole.Nodes)
	}
	t := newNodeTable(&status,
		"NAME", "ROLE", "STATE", "APPLIED", "BEHIND", "CONTACT", "BOOT", "VERSION", "AMQP", "HTTP", "PEER", "SERVER")
	for _, m := range status.Nodes {
		applied, behind := fmt.Sprint(m.AppliedIndex), fmt.Sprint(m.Behind)
		if m.State == "unreachable" {
			applied, behind = "", ""
		}
		apiAddr := m.HTTP
		if url := c.MemberURL(&m); strings.HasPrefix(url, "https://") {
			apiAddr = url
		}
		t.addNode(&m, m.ID, status.Role(&m), api.State(&m), applied, behind, lastContact(&m), formatNonZero(m.Boot),
			m.Version, m.AMQP, apiAddr, m.Peer, m.Server)
	}
	t.Print(in.Stdout)
	return nil
}

// nodeTable is a table of nodes. It has columns for sites, zones, and SQS and Kafka addresses only
// if some node has one.
type nodeTable struct {
	*output.Table
	hasSites, hasZones, hasSQS, hasKafka bool
}

func newNodeTable(s *api.ClusterStatus, headings ...string) nodeTable {
	t := nodeTable{hasSites: s.HasSites()}
	t.hasZones = slices.ContainsFunc(s.Nodes, func(m api.Member) bool { return m.Zone != "" })
	t.hasSQS = slices.ContainsFunc(s.Nodes, func(m api.Member) bool { return sqsAddresses(&m) != "" })
	t.hasKafka = slices.ContainsFunc(s.Nodes, func(m api.Member) bool { return kafkaAddresses(&m) != "" })
	if t.hasZones {
		headings = slices.Insert(headings, 1, "ZONE")
	}
	if t.hasSites {
		headings = slices.Insert(headings, 1, "SITE")
	}
	if t.hasSQS {
		headings = append(headings, "SQS")
	}
	if t.hasKafka {
		headings = append(headings, "KAFKA")
	}
	t.Table = output.NewTable(headings...)
	return t
}

func (t nodeTable) addNode(m *api.Member, cells ...any) {
	if t.hasZones {
		cells = slices.Insert(cells, 1, any(m.Zone))
	}
	if t.hasSites {
		cells = slices.Insert(cells, 1, any(m.Site))
	}
	if t.hasSQS {
		cells = append(cells, sqsAddresses(m))
	}
	if t.hasKafka {
		cells = append(cells, kafkaAddresses(m))
	}
	t.Row(cells...)
}

func sqsAddresses(m *api.Member) string { return joinAddresses(m.SQS, "https://", m.SQSTLS) }

func kafkaAddresses(m *api.Member) string { return joinAddresses(m.Kafka, "tls://", m.KafkaTLS) }

// joinAddresses lists the addresses of a protocol without and with TLS. Either may be empty.
func joinAddresses(plain, tlsScheme, withTLS string) string {
	var addresses []string
	if plain != "" {
		addresses = append(addresses, plain)
	}
	if withTLS != "" {
		addresses = append(addresses, tlsScheme+withTLS)
	}
	return strings.Join(addresses, ",")
}

// lastContact formats the time since the leader last had contact with a member.
func lastContact(m *api.Member) string {
	if m.LastContactMillis == nil {
		return ""
	}
	return fmt.Sprintf("%dms", *m.LastContactMillis)
}

// formatNonZero formats n, or returns "" for 0, which stands for an unknown value.
func formatNonZero(n uint64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}
