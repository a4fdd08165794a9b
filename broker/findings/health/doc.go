// Package health defines the status of a cluster, and has the rules that derive its warnings and
// notices. Package findings reports each of them as a finding.
//
// These rules are in a package of their own because package findings imports package broker, whose
// status includes the warnings. They are pure functions of one status and the time, so they work
// without a login, a quorum or an earlier round. Package broker collects the facts, and has aliases
// for the types and codes.
//
// To add a warning, add its code and its rule to warnings.go or site_warnings.go, and an entry to
// advice.go and to the catalog of package findings. It is critical unless findings.WarningSeverity
// says otherwise. Start reading at Assess.
package health
