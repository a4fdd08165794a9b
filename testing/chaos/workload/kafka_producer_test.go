package workload

import (
	"encoding/binary"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// answeringConn accepts every request, and always has a response to read.
type answeringConn struct{ net.Conn }

func (answeringConn) Write(p []byte) (int, error) { return len(p), nil }
func (answeringConn) Read(p []byte) (int, error)  { return len(p), nil }
func (answeringConn) Close() error                { return nil }

// TestLossyConn sends two requests, whose responses each arrive after the connection's deadline.
func TestLossyConn(t *testing.T) {
	for key, want := range map[kmsg.Key][2]error{
		kmsg.Metadata:  {net.ErrClosed, net.ErrClosed},
		kmsg.Produce:   {nil, net.ErrClosed},
		kmsg.JoinGroup: {nil, nil},
	} {
		c := &lossyConn{Conn: answeringConn{}}
		for i, want := range want {
			if _, err := c.Write(binary.BigEndian.AppendUint16(make([]byte, 4), uint16(key))); err != nil {
				t.Fatal(err)
			}
			c.deadline = time.Unix(1, 0)
			if _, err := c.Read(make([]byte, 4)); !errors.Is(err, want) {
				t.Errorf("reading response %d to %s: got the error %v, want %v", i+1, key.Name(), err, want)
			}
		}
	}
}
