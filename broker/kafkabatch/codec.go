package kafkabatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Codec is the compression of a batch's records. The numbers are part of Kafka's format.
type Codec uint8

// These are all of Kafka's codecs.
const (
	Uncompressed Codec = iota
	Gzip
	Snappy
	LZ4
	Zstd
)

var (
	errBufferFull = errors.New("the output does not fit in the buffer")
	errFraming    = errors.New("the framing is invalid")
)

// guessBytes estimates the size of decompressed data.
func (c Codec) guessBytes(src []byte) int {
	const typicalRatio = 4
	switch {
	case c == Gzip && len(src) >= 4:
		return int(min(binary.LittleEndian.Uint32(src[len(src)-4:]), RecordsBytesMax))
	case c == Snappy && !bytes.HasPrefix(src, []byte(snappyFramingMagic)):
		sizeBytes, _ := snappy.DecodedLen(src)
		return sizeBytes
	case c == Zstd:
		var header zstd.Header
		if header.Decode(src) == nil && header.HasFCS {
			return int(min(header.FrameContentSize, RecordsBytesMax))
		}
	}
	return typicalRatio * len(src)
}

// codecReaders keeps the state of the codecs for reuse.
type codecReaders struct {
	gzip, lz4, zstd sync.Pool
}

// decompress returns the part of dst that it has filled, or errBufferFull.
func (p *codecReaders) decompress(codec Codec, dst, src []byte) ([]byte, error) {
	switch codec {
	case Gzip:
		return p.decompressGzip(dst, src)
	case Snappy:
		return decompressSnappy(dst, src)
	case LZ4:
		return p.decompressLZ4(dst, src)
	case Zstd:
		return p.decompressZstd(dst, src)
	}
	return nil, errors.New("the compression type is unknown")
}

func (p *codecReaders) decompressGzip(dst, src []byte) ([]byte, error) {
	r, ok := p.gzip.Get().(*gzip.Reader)
	if !ok {
		r = new(gzip.Reader)
	}
	defer p.gzip.Put(r)
	source := bytes.NewReader(src)
	defer source.Reset(nil) // The pool must not keep src.
	if err := r.Reset(source); err != nil {
		return nil, err
	}
	return readAll(dst, r)
}

// readAll reads r to its end.
func readAll(dst []byte, r io.Reader) ([]byte, error) {
	var extra [1]byte
	for filled := 0; ; {
		room := dst[filled:]
		if len(room) == 0 {
			room = extra[:]
		}
		n, err := r.Read(room)
		filled += n
		switch {
		case filled > len(dst):
			return nil, errBufferFull
		case err == io.EOF:
			return dst[:filled], nil
		case err != nil:
			return nil, err
		}
	}
}

// Java's Snappy library writes this magic number, two version numbers, and then blocks that are
// preceded by their lengths. Other clients write one block without any framing.
const (
	snappyFramingMagic = "\x82SNAPPY\x00"
	snappyFramingBytes = len(snappyFramingMagic) + 4 + 4
)

func decompressSnappy(dst, src []byte) ([]byte, error) {
	if len(src) < snappyFramingBytes || !bytes.HasPrefix(src, []byte(snappyFramingMagic)) {
		return decompressSnappyBlock(dst, src)
	}
	filled := 0
	for rest := src[snappyFramingBytes:]; len(rest) > 0; {
		if len(rest) < 4 || int64(binary.BigEndian.Uint32(rest)) > int64(len(rest)-4) {
			return nil, errFraming
		}
		end := 4 + int(binary.BigEndian.Uint32(rest))
		block, err := decompressSnappyBlock(dst[filled:], rest[4:end])
		if err != nil {
			return nil, err
		}
		filled += len(block)
		rest = rest[end:]
	}
	return dst[:filled], nil
}

func decompressSnappyBlock(dst, src []byte) ([]byte, error) {
	sizeBytes, err := snappy.DecodedLen(src)
	if err != nil {
		return nil, err
	}
	if sizeBytes > len(dst) {
		return nil, errBufferFull
	}
	// Decode would also accept the extensions of S2, which consumers cannot read.
	return snappy.DecodeStrict(dst, src)
}

func (p *codecReaders) decompressLZ4(dst, src []byte) ([]byte, error) {
	if !isPlainLZ4Frame(src) {
		return nil, errFraming
	}
	r, ok := p.lz4.Get().(*lz4.Reader)
	if !ok {
		r = lz4.NewReader(nil)
	}
	defer p.lz4.Put(r)
	defer r.Reset(nil)
	r.Reset(bytes.NewReader(src))
	return readAll(dst, r)
}

// isPlainLZ4Frame reports whether src is exactly one frame with independent blocks and without a
// dictionary. The library accepts more than that, but Java's consumer does not.
func isPlainLZ4Frame(src []byte) bool {
	const (
		frameMagic        = "\x04\x22\x4d\x18"
		hasDictionary     = 1 << 0
		hasChecksum       = 1 << 2
		hasSize           = 1 << 3
		hasBlockChecksums = 1 << 4
		independentBlocks = 1 << 5
		storedBlock       = 1 << 31
	)
	end := int64(len(frameMagic) + 3) // the flags, the block size and the header's checksum
	if int64(len(src)) < end || !bytes.HasPrefix(src, []byte(frameMagic)) {
		return false
	}
	flags := src[len(frameMagic)]
	if flags&independentBlocks == 0 || flags&hasDictionary != 0 {
		return false
	}
	optional := func(flag byte, sizeBytes int64) int64 {
		if flags&flag == 0 {
			return 0
		}
		return sizeBytes
	}
	end += optional(hasSize, 8)
	for end+4 <= int64(len(src)) {
		length := binary.LittleEndian.Uint32(src[end:])
		end += 4
		if length == 0 {
			return end+optional(hasChecksum, 4) == int64(len(src))
		}
		end += int64(length&^storedBlock) + optional(hasBlockChecksums, 4)
	}
	return false
}

// zstdWindowBytesMax is the largest window that the reference decoder accepts by default. A window
// costs no memory here, because the output is the window.
const zstdWindowBytesMax = 128 << 20

func (p *codecReaders) decompressZstd(dst, src []byte) ([]byte, error) {
	r, ok := p.zstd.Get().(*zstd.Decoder)
	if !ok {
		var err error
		r, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true),
			zstd.WithDecoderMaxWindow(zstdWindowBytesMax))
		if err != nil {
			return nil, err
		}
	}
	defer p.zstd.Put(r)
	data, err := r.DecodeAll(src, dst[:0:len(dst)])
	// The decoder does not always report a lack of room as such, but it stops within one block.
	const blockBytesMax = 128 << 10
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) || err != nil && len(data)+blockBytesMax > len(dst) {
		return nil, errBufferFull
	}
	return data, err
}
