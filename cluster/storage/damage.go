package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
	bolt "go.etcd.io/bbolt/errors"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
)

// judgeDamage marks an error of the folder's readers as damage where it is of a kind that is known to be: bytes that do not mean what this program writes, a file that
// is missing or too short. Everything else must not cost a node its identity: what the operating system refuses (a full disk, a folder of another user, EIO), a bound
// that ran out, and whatever nobody has thought of.
func judgeDamage(err error) error {
	if err == nil || errors.Is(err, datadir.ErrDamaged) || !isDamage(err) {
		return err
	}
	return fmt.Errorf("%w: %w", datadir.ErrDamaged, err)
}

func isDamage(err error) bool {
	for _, kind := range []error{
		datafile.ErrDamaged, guard.ErrDamaged, guard.ErrCorrupt, types.ErrCorrupt, bolt.ErrInvalid, bolt.ErrVersionMismatch, bolt.ErrChecksum, io.EOF, io.ErrUnexpectedEOF,
		fs.ErrNotExist, fs.ErrExist, // a file that the others speak of, or speak not of
	} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

// checkVote reads term and vote before raft does, which drops the kind of an error, and refuses a term that cannot be: raft writes it before any entry of it.
func (s *Stores) checkVote() error {
	term, err := s.Stable.GetUint64([]byte(KeyTerm))
	if err != nil && !neverSet(err) {
		return fmt.Errorf("reading the term: %w", err)
	}
	if _, err := s.Stable.GetUint64([]byte("LastVoteTerm")); err != nil && !neverSet(err) {
		return fmt.Errorf("reading the vote: %w", err)
	}
	last, err := s.Logs.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	var l raft.Log
	if err := s.Logs.GetLog(last, &l); err != nil {
		return err
	}
	if l.Term > term {
		return fmt.Errorf("%w: the log ends in term %d, and raft's own record says %d", datadir.ErrDamaged, l.Term, term)
	}
	return nil
}

// neverSet is how raft, too, recognises a key that was never set.
func neverSet(err error) bool { return err.Error() == "not found" }

// checkSnapshots refuses a log that begins behind what the snapshots cover: raft would apply it to an empty state.
func (s *Stores) checkSnapshots() error {
	first, err := s.Logs.FirstIndex()
	if err != nil {
		return err
	}
	list, err := s.Snapshots.List()
	if err != nil {
		return err
	}
	if first <= 1 && len(list) == 0 {
		return nil
	}
	for _, meta := range list {
		if meta.Index+1 >= first {
			return nil
		}
	}
	return fmt.Errorf("%w: the log begins at %d, and no snapshot reaches up to it", datadir.ErrDamaged, first)
}
