package s3store

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/triagemq/triagemq/broker/backup"
)

const (
	partsMax = 10_000 // the limit of S3
	// partsPlanned leaves room for a backup that is larger than announced.
	partsPlanned = 9000
	partBytesMin = 8 << 20
	uploadsMax   = 1000
)

// partBytesFor returns the size of all parts but the last. Some servers require them to be equal.
func partBytesFor(aboutBytes int64) int64 {
	const mebibyte = 1 << 20
	needed := aboutBytes / partsPlanned
	return max((needed/mebibyte+1)*mebibyte, partBytesMin)
}

// Begin implements backup.Store.
func (s *Store) Begin(ctx context.Context, key string) (backup.Upload, error) {
	id, err := s.client.NewMultipartUpload(ctx, s.bucket, key, minio.PutObjectOptions{})
	return backup.Upload{Key: key, ID: id}, s.explain("write", key, err)
}

// Abort implements backup.Store.
func (s *Store) Abort(ctx context.Context, u backup.Upload) error {
	err := s.client.AbortMultipartUpload(ctx, s.bucket, u.Key, u.ID)
	if minio.ToErrorResponse(err).Code == minio.NoSuchUpload {
		return nil
	}
	return s.explain("abort the upload of", u.Key, err)
}

// Uploads implements backup.Store.
func (s *Store) Uploads(ctx context.Context, prefix string) (uploads []backup.Upload, err error) {
	page, err := s.client.ListMultipartUploads(ctx, s.bucket, prefix, "", "", "", uploadsMax)
	if minio.ToErrorResponse(err).Code == minio.NotImplemented {
		return nil, nil
	}
	for _, u := range page.Uploads {
		uploads = append(uploads, backup.Upload{Key: u.Key, ID: u.UploadID})
	}
	return uploads, s.explain("list the uploads in", prefix, err)
}

// Send implements backup.Store.
func (s *Store) Send(
	ctx context.Context, u backup.Upload, aboutBytes int64, write func(io.Writer) error,
) (int64, error) {
	w := &partWriter{ctx: ctx, store: s, upload: u, partBytes: partBytesFor(aboutBytes), sum: md5.New()}
	var err error
	if w.spool, err = newSpool(w.partBytes, s.spoolDir); err != nil {
		return 0, err
	}
	defer w.spool.Close()
	if err := write(w); err != nil {
		return 0, err
	}
	if w.err == nil && w.filled > 0 {
		w.err = w.sendPart()
	}
	if w.err != nil {
		return 0, w.err
	}
	return w.sentBytes, s.complete(ctx, u, w.parts, s.KeepExisting)
}

func (s *Store) complete(ctx context.Context, u backup.Upload, parts []minio.CompletePart, ifAbsent bool) error {
	c := &completion{ifAbsent: ifAbsent}
	request := context.WithValue(ctx, completionKey{}, c)
	_, err := s.client.CompleteMultipartUpload(request, s.bucket, u.Key, u.ID, parts, minio.PutObjectOptions{})
	response, isAnswer := errors.AsType[minio.ErrorResponse](err)
	switch {
	case err == nil:
		return nil
	case ifAbsent && response.StatusCode == http.StatusNotImplemented:
		return s.complete(ctx, u, parts, false)
	case !isAnswer || c.sent.Load() > 1: // An earlier request may have stored the object.
		return fmt.Errorf("%w: %w", ErrUnconfirmed, s.explain("complete", u.Key, err))
	case ifAbsent && response.StatusCode == http.StatusPreconditionFailed:
		return ErrExists
	}
	return s.explain("complete", u.Key, err)
}

// partWriter collects one part at a time, so that a failed request can be sent again. After an
// error, all further writes fail.
type partWriter struct {
	ctx       context.Context
	store     *Store
	upload    backup.Upload
	partBytes int64

	spool  spool
	filled int64     // bytes of the current part
	sum    hash.Hash // of the current part; the server rejects a part that does not match it

	parts     []minio.CompletePart
	sentBytes int64
	err       error
}

func (w *partWriter) Write(b []byte) (written int, err error) {
	for written < len(b) && w.err == nil {
		room := w.partBytes - w.filled
		piece := b[written:]
		piece = piece[:min(int64(len(piece)), room)]
		w.err = w.add(piece)
		if w.err == nil {
			written += len(piece)
		}
	}
	return written, w.err
}

func (w *partWriter) add(piece []byte) error {
	if _, err := w.spool.WriteAt(piece, w.filled); err != nil {
		return fmt.Errorf("cannot buffer a part of the upload: %w", err)
	}
	w.sum.Write(piece)
	w.filled += int64(len(piece))
	if w.filled < w.partBytes {
		return nil
	}
	return w.sendPart()
}

func (w *partWriter) sendPart() error {
	s, number := w.store, len(w.parts)+1
	if number > partsMax {
		return fmt.Errorf("the backup is larger than the node announced, and needs more than %d parts", partsMax)
	}
	// The alternative to an unsigned payload is a chunked encoding that some servers lack.
	options := minio.PutObjectPartOptions{
		Md5Base64: base64.StdEncoding.EncodeToString(w.sum.Sum(nil)), DisableContentSha256: true,
	}
	content := io.NewSectionReader(w.spool, 0, w.filled)
	part, err := s.client.PutObjectPart(w.ctx, s.bucket, w.upload.Key, w.upload.ID, number, content, w.filled, options)
	if err != nil {
		return s.explain("write", w.upload.Key, err)
	}
	w.parts = append(w.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
	w.sentBytes += w.filled
	w.filled = 0
	w.sum.Reset()
	return nil
}
