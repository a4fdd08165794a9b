package guard

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// frameAt reads the header of a frame in a segment. value is the length of what follows, or a commit's sum. The kind is 0 behind the end, and with an error.
func frameAt(f io.ReaderAt, at int64) (kind byte, value uint32, err error) {
	var header [walFrameHeader]byte
	if n, err := f.ReadAt(header[:], at); n < walFrameHeader {
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return 0, 0, err
	}
	return header[0], binary.LittleEndian.Uint32(header[4:]), nil
}

// sumOf is what the commit frame of a batch should have.
func sumOf(f io.ReaderAt, batch, commit int64) (uint32, error) {
	sum := crc32.New(castagnoli)
	_, err := io.Copy(sum, io.NewSectionReader(f, batch, commit-batch))
	return sum.Sum32(), err
}

// frameSize is the length of the frame that a header begins, without padding.
func frameSize(header []byte) int64 {
	return walFrameHeader + int64(binary.LittleEndian.Uint32(header[4:]))
}

// padded is where a frame may begin behind so many bytes.
func padded(bytes int64) int64 { return (bytes + 7) &^ 7 }
