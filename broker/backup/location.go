package backup

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	scheme = "s3://"
	// keyBytesMax leaves room for a generated name within S3's limit of 1,024 bytes.
	keyBytesMax = 900
)

var bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]$`)

// Location is an object or a prefix in S3-compatible storage.
type Location struct {
	Bucket string
	Key    string // empty for the whole bucket
}

// IsURL reports whether text is a URL of any scheme, and therefore not the name of a file.
func IsURL(text string) bool { return urlStart.MatchString(text) }

var urlStart = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+]*://|[sS]3:)`)

// ParseLocation parses s3://BUCKET/KEY. As in the AWS CLI, the key is not percent-encoded. An error
// quotes the text unless that may contain a secret.
func ParseLocation(text string) (Location, error) {
	l, err := parseLocation(text)
	if err != nil && !strings.ContainsAny(text, "@?") {
		return l, fmt.Errorf("%q: %w", text, err)
	}
	return l, err
}

func parseLocation(text string) (Location, error) {
	rest, isS3 := strings.CutPrefix(text, scheme)
	bucket, key, _ := strings.Cut(rest, "/")
	segments := strings.Split(strings.TrimSuffix(key, "/"), "/")
	switch {
	case !isS3:
		return Location{}, errors.New("expected s3://BUCKET/PATH; " +
			"for storage other than Amazon S3, also set AWS_ENDPOINT_URL")
	case strings.ContainsAny(bucket, "@:"):
		return Location{}, errors.New("expected only the name of a bucket after s3://; " +
			"set the server in AWS_ENDPOINT_URL, and keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case !bucketName.MatchString(bucket):
		return Location{}, errors.New("the name of a bucket has 3 to 63 letters, digits, dots or hyphens")
	case strings.Contains(key, "?"):
		return Location{}, errors.New("the URL cannot have parameters; use AWS_REGION and the other AWS_ variables")
	case len(key) > keyBytesMax:
		return Location{}, errors.New("the path is too long")
	case !utf8.ValidString(key), strings.ContainsFunc(key, unicode.IsControl):
		return Location{}, errors.New("the path contains a control character or is not UTF-8")
	case key != "" && slices.ContainsFunc(segments, isAmbiguous):
		return Location{}, errors.New(`the path contains "//", "." or ".."`)
	}
	return Location{Bucket: bucket, Key: key}, nil
}

// isAmbiguous reports whether some servers and proxies would remove a segment from a path.
func isAmbiguous(segment string) bool { return segment == "" || segment == "." || segment == ".." }

// String returns the URL.
func (l Location) String() string { return scheme + l.Bucket + "/" + l.Key }

// IsFolder reports whether l is a whole bucket or ends with a slash.
func (l Location) IsFolder() bool { return l.Key == "" || strings.HasSuffix(l.Key, "/") }

// Folder returns l as a prefix that matches only whole segments of a path.
func (l Location) Folder() Location {
	if !l.IsFolder() {
		l.Key += "/"
	}
	return l
}

// WithKey returns another location in the same bucket.
func (l Location) WithKey(key string) Location { return Location{Bucket: l.Bucket, Key: key} }
