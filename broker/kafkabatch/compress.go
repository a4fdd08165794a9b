package kafkabatch

import (
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/triagemq/triagemq/fsm/piecewise"
)

// codecWriters keeps the state of the codecs for reuse. Each is created when it is first needed,
// and starts no goroutine.
type codecWriters struct {
	gzip *gzip.Writer
	lz4  *lz4.Writer
	zstd *zstd.Encoder
}

// compress appends src to dst in a form that every Kafka client can read.
func (w *codecWriters) compress(codec Codec, dst, src []byte) ([]byte, error) {
	out := bytes.NewBuffer(dst)
	switch codec {
	case Gzip:
		if w.gzip == nil {
			w.gzip = gzip.NewWriter(nil)
		}
		w.gzip.Reset(out)
		return writeAll(out, w.gzip, src)
	case Snappy:
		return append(dst, snappy.Encode(nil, src)...), nil
	case LZ4:
		return w.compressLZ4(out, src)
	case Zstd:
		return w.compressZstd(dst, src)
	}
	return piecewise.Append(dst, src), nil
}

func writeAll(out *bytes.Buffer, w io.WriteCloser, src []byte) ([]byte, error) {
	_, err := w.Write(src)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

func (w *codecWriters) compressLZ4(out *bytes.Buffer, src []byte) ([]byte, error) {
	if w.lz4 == nil {
		w.lz4 = lz4.NewWriter(nil)
	}
	w.lz4.Reset(out)
	// A consumer allocates a buffer of the block size, whose default is 4 MiB.
	if err := w.lz4.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)); err != nil {
		return nil, err
	}
	return writeAll(out, w.lz4, src)
}

func (w *codecWriters) compressZstd(dst, src []byte) (_ []byte, err error) {
	const windowBytes = 1 << 20
	if w.zstd == nil {
		w.zstd, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowBytes),
			zstd.WithLowerEncoderMem(true))
		if err != nil {
			return nil, err
		}
	}
	return w.zstd.EncodeAll(src, dst), nil
}
