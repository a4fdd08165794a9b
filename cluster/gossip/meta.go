package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/hashicorp/memberlist"
)

// Meta is the metadata that a server gossips about itself. memberlist limits the encoding to 512
// bytes. A string is a uint8 length followed by its bytes.
//
//	uint8   version
//	uint8   flags: bit 0 is HasState, bit 1 is Leaving
//	uvarint Boot, Expect
//	uint64  View
//	string  Name, Cluster, Peer, AMQP, HTTP, Version
//	uvarint LevelKnown, Level   optional; 1 if absent, as in the first release
//	string  AMQPS, HTTPS        optional
//	string  Site, Zone          optional
//
// Decoders ignore trailing bytes, so new fields must be added at the end.
type Meta struct {
	Server  string // server ID, which is memberlist's node name; not encoded
	Name    string
	Cluster string
	// Peer is the address of the server's listener for other nodes.
	Peer    string
	AMQP    string
	HTTP    string
	Version string
	// Boot is the incarnation number of the server's process.
	Boot     uint64
	Expect   uint64 // value of --bootstrap-expect
	View     uint64 // hash of the set of live servers that the server sees
	HasState bool   // the server has a Raft log or term, so it cannot bootstrap
	Leaving  bool   // the server has asked to leave, and must not be added again

	LevelKnown uint32 // highest feature level (format version) that its binary supports
	Level      uint32 // feature level of its state

	AMQPS string // "" if the server has no such listener or is too old to report it
	HTTPS string // "" if the server has no such listener or is too old to report it

	Site, Zone string // "" if the server names none
}

const (
	metaVersion  = 1
	flagHasState = 1
	flagLeaving  = 2
)

var errMetaFormat = errors.New("cannot decode gossip metadata from another version")

func (m *Meta) strings() []*string {
	return []*string{&m.Name, &m.Cluster, &m.Peer, &m.AMQP, &m.HTTP, &m.Version}
}

// optionalStrings are the fields after the feature levels. Older versions omit them.
func (m *Meta) optionalStrings() []*string { return []*string{&m.AMQPS, &m.HTTPS, &m.Site, &m.Zone} }

func appendStrings(b []byte, all []*string) ([]byte, error) {
	for _, s := range all {
		if len(*s) > 255 {
			return nil, fmt.Errorf("%.40q… is too long for gossip: the limit is 255 bytes", *s)
		}
		b = append(append(b, byte(len(*s))), *s...)
	}
	return b, nil
}

func (m *Meta) encode() ([]byte, error) {
	b := []byte{metaVersion, 0}
	if m.HasState {
		b[1] |= flagHasState
	}
	if m.Leaving {
		b[1] |= flagLeaving
	}
	b = binary.AppendUvarint(b, m.Boot)
	b = binary.AppendUvarint(b, m.Expect)
	b = binary.BigEndian.AppendUint64(b, m.View)
	b, err := appendStrings(b, m.strings())
	if err != nil {
		return nil, err
	}
	b = binary.AppendUvarint(b, uint64(m.LevelKnown))
	b = binary.AppendUvarint(b, uint64(m.Level))
	if b, err = appendStrings(b, m.optionalStrings()); err != nil {
		return nil, err
	}
	if len(b) > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("this node's addresses and version take %d bytes, but gossip allows only %d: use a shorter --advertise-host", len(b), memberlist.MetaMaxSize)
	}
	return b, nil
}

func decodeMeta(server string, b []byte) (Meta, error) {
	m := Meta{Server: server}
	if len(b) < 2 || b[0] != metaVersion {
		return m, errMetaFormat
	}
	m.HasState, m.Leaving = b[1]&flagHasState != 0, b[1]&flagLeaving != 0
	b = b[2:]
	for _, v := range []*uint64{&m.Boot, &m.Expect} {
		n := 0
		if *v, n = binary.Uvarint(b); n <= 0 {
			return m, errMetaFormat
		}
		b = b[n:]
	}
	if len(b) < 8 {
		return m, errMetaFormat
	}
	m.View, b = binary.BigEndian.Uint64(b), b[8:]
	for _, s := range m.strings() {
		if len(b) == 0 || len(b) < 1+int(b[0]) {
			return m, errMetaFormat
		}
		*s, b = string(b[1:1+int(b[0])]), b[1+int(b[0]):]
	}
	m.LevelKnown, m.Level = 1, 1
	for _, level := range []*uint32{&m.LevelKnown, &m.Level} {
		if len(b) == 0 {
			break
		}
		v, n := binary.Uvarint(b)
		if n <= 0 || v > math.MaxUint32 {
			return m, errMetaFormat
		}
		*level, b = uint32(v), b[n:]
	}
	for _, s := range m.optionalStrings() {
		if len(b) == 0 || len(b) < 1+int(b[0]) {
			break
		}
		*s, b = string(b[1:1+int(b[0])]), b[1+int(b[0]):]
	}
	return m, nil
}
