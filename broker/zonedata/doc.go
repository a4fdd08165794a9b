// Package zonedata supplies the rules of time zones, and reports which release of the IANA Time
// Zone Database they come from.
//
// There are three sources: the directory or zip file that the environment variable ZONEINFO names,
// the host's files, and a copy that is built into the program. ZONEINFO comes first. Of the other
// two, the newer one comes first, so that neither an old host nor an old program makes a schedule
// late. A zone comes from a later source only if the earlier ones lack it.
//
// The sources are chosen again for each call, so updated files take effect without a restart. The
// package starts no goroutines, and a Finder is safe for concurrent use. Start reading at
// Finder.Load.
//
// The built-in copy is zoneinfo.zip, which the command in the directory pack writes. It holds the
// IANA Time Zone Database (https://www.iana.org/time-zones), which is in the public domain, as
// compiled by Debian's package tzdata.
package zonedata
