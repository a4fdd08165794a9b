package sqs

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/crc32c"
)

// A receipt handle is the URL-safe base64 form of a version byte, a command.Handle, and the CRC-32C
// of both. The checksum tells a damaged handle from that of a deleted message, for which a delete
// would report success. A handle is no credential, because every use is checked against the
// caller's permissions.
const (
	receiptVersion = 1
	receiptBytes   = 1 + command.HandleBytes + 4
)

func formatReceipt(h command.Handle) string {
	b := h.Append(append(make([]byte, 0, receiptBytes), receiptVersion))
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32c.Sum(b)))
}

func parseReceipt(text string) (command.Handle, error) {
	if text == "" {
		return command.Handle{}, errMissing("ReceiptHandle")
	}
	if len(text) == base64.RawURLEncoding.EncodedLen(receiptBytes) {
		b, err := base64.RawURLEncoding.DecodeString(text)
		const sumAt = receiptBytes - 4
		if err == nil && len(b) == receiptBytes && b[0] == receiptVersion && binary.BigEndian.Uint32(b[sumAt:]) == crc32c.Sum(b[:sumAt]) {
			h, _ := command.ParseHandle(b[1:sumAt])
			return h, nil
		}
	}
	return command.Handle{}, newError(codeReceiptHandleIsInvalid, "The input receipt handle %.200q is not a valid receipt handle.", text)
}
