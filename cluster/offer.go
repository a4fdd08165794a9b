package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/storage"
)

// A follower that needs a snapshot usually has most of its stream segments. Before the leader sends
// the snapshot, it therefore offers the segments in a series of calls. The follower verifies its
// own copies, sets them aside in storage.Incoming, and answers with what it holds. The snapshot
// then omits those bytes.
//
// Verifying many gigabytes takes minutes. It happens before the transfer, because a follower does
// not vote while Raft receives a snapshot.

// segmentOffer is the request of a callOffer.
type segmentOffer struct {
	Index    uint64             `json:"index"` // of the snapshot's last entry
	First    bool               `json:"first,omitempty"`
	Segments []datafile.Segment `json:"segments,omitempty"`
	// SendBytes is set in the last call, which has no segments. It is the size of the transfer, so
	// that a follower without enough disk space can refuse it before it starts.
	SendBytes int64 `json:"send_bytes,omitempty"`
}

// offerSegmentsMax keeps a request and its response below maxCallBytes.
const offerSegmentsMax = 4096

// negotiate offers the segments of a snapshot to a server. It returns the stream to send, and its
// size.
func (i *installer) negotiate(id raft.ServerID, req *raft.InstallSnapshotRequest, source *storage.Source) (io.Reader, int64, error) {
	held := map[string]datafile.Segment{}
	for rest, first := source.Files.Segments, true; len(rest) > 0; first = false {
		if !i.replicates(id, req.Term) {
			return nil, 0, raft.ErrLeadershipLost
		}
		offer := segmentOffer{Index: req.LastLogIndex, First: first, Segments: rest[:min(len(rest), offerSegmentsMax)]}
		answers, err := i.g.offer(i.layer.ctx, string(id), offer)
		if err != nil {
			return nil, 0, err
		}
		for n, h := range answers {
			if s := rest[n]; h == s || h.Name == s.Name && h.Bytes < s.Bytes && source.Files.VerifySegment(h) == nil {
				held[s.Name] = h
			}
		}
		rest = rest[len(answers):]
	}
	data, sizeBytes := source.Without(held)
	_, err := i.g.offer(i.layer.ctx, string(id), segmentOffer{Index: req.LastLogIndex, SendBytes: sizeBytes})
	return data, sizeBytes, err
}

// offer makes one call. It returns what the server holds of the first segments.
func (g *Group) offer(ctx context.Context, server string, offer segmentOffer) (held []datafile.Segment, err error) {
	request, err := json.Marshal(offer)
	if err != nil {
		return nil, err
	}
	response, err := g.call(ctx, server, callOffer, request)
	if err == nil {
		err = json.Unmarshal(response, &held)
	}
	if err == nil && (len(held) > len(offer.Segments) || len(held) == 0 && len(offer.Segments) > 0) {
		err = errors.New("the answer does not match the offer")
	}
	if err != nil {
		return nil, fmt.Errorf("offering the segments of a snapshot: %w", err)
	}
	return held, nil
}

// serveOffer handles a callOffer on the follower.
func (g *Group) serveOffer(ctx context.Context, request []byte) ([]byte, error) {
	var offer segmentOffer
	if err := json.Unmarshal(request, &offer); err != nil {
		return nil, err
	}
	incoming := g.stores.Snapshots.Incoming
	held, err := incoming.Gather(ctx, offer.Index, offer.First, offer.Segments)
	if err == nil && offer.SendBytes > 0 {
		if err = incoming.Prune(ctx); err == nil {
			err = g.checkSpaceForInstall(offer.SendBytes)
		}
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(held)
}
