package guard

import (
	"errors"
	"io"
	"strings"
	"syscall"
)

// PoolMax is how many idle connections the inner transport may keep to a server.
const PoolMax = 3

// PastBroken sends a request that may be sent twice, and again while it meets a connection that the other side has ended. The inner transport keeps idle ones, and learns of
// that only by using them:
//
//	B asks C for a vote. C is restarted. An hour later the leader dies, B asks C over the old connection, and loses the election.
func PastBroken(send func() error) error {
	err := send()
	for tries := 0; tries < PoolMax && isBroken(err); tries++ {
		err = send()
	}
	return err
}

func isBroken(err error) bool {
	if err == nil {
		return false
	}
	text := err.Error() // raft's codec passes errors on as text
	return errors.Is(err, io.EOF) || strings.HasSuffix(text, syscall.ECONNRESET.Error()) || strings.HasSuffix(text, syscall.EPIPE.Error())
}
