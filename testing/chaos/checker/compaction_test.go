package checker

import (
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// goodTableHistory updates the key x and deletes y. An aborted transaction would delete x. Process
// 3 reads before the first pass, and process 4 after the tombstone has expired.
const goodTableHistory = `
	publish 1 p key=x offset=0
	publish 2 p key=y offset=1
	3: assign p
	3: read 1 p key=x offset=0
	3: read 2 p key=y offset=1
	3: end p offset=2
	write 3 p key=x tx=3 offset=2
	transact 3
	publish 4 p key=y tombstone offset=4
	write 5 p key=x tombstone tx=5 offset=5
	rollback 5
	publish 6 p key=z info
	lag p stable
	lag q stable
	4: assign p node=n1
	4: read 3 p key=x offset=2
	4: end p offset=9
	4: assign q node=n1
	4: end q offset=9
	lag p consumer=feed
	lag q consumer=feed
	deliver 1 a
	deliver 2 a
	deliver 3 a
	deliver 4 a`

func TestCompaction(t *testing.T) {
	const readX, readOldX, readY = "4: read 3 p key=x offset=2", "4: read 1 p key=x offset=0\n", "4: read 2 p key=y offset=1\n"
	const readTombstone, lastWrite = "\n4: read 4 p key=y tombstone offset=4", "publish 6 p key=z info"
	const unknownDelete = "publish 6 p key=x tombstone info"
	checkTopicCases(t, history.KindTable, "compaction", goodTableHistory, map[string]topicCase{
		"valid":                        {nil, ""},
		"tombstone is kept":            {[]string{readX, readY + readX + readTombstone}, ""},
		"slow read misses a tombstone": {[]string{readX, readY + "wait 1s\n" + readX}, ""},
		"unknown delete":               {[]string{readX, "", lastWrite, unknownDelete}, ""},
		"unknown delete, slow":         {[]string{readX, readOldX + "wait 1s", lastWrite, unknownDelete}, ""},
		"unknown commit deletes":       {[]string{readX, "", lastWrite, "write 6 p key=x tombstone tx=6 offset=7\ntransact 6 info"}, ""},
		"unfinished read":              {omit("3: read 2 p key=y offset=1", "3: end p offset=2"), ""},
		"older tombstone": {[]string{
			lastWrite, "publish 6 p key=y tombstone offset=7\ndeliver 6 a", readX, readX + readTombstone,
		}, ""},

		"lost key":                  {omit(readX), Lost},
		"lost key during the run":   {omit("3: read 1 p key=x offset=0"), Lost},
		"lost key in a slow read":   {[]string{readX, "wait 1s"}, Lost},
		"old value":                 {[]string{readX, readOldX}, Lost},
		"old value, unknown delete": {[]string{readX, readOldX, lastWrite, unknownDelete}, Lost},
		"unknown update":            {[]string{readX, "", lastWrite, "publish 6 p key=x info"}, Lost},
		"unknown commit is earlier": {[]string{
			readX, "", "offset=2\n\ttransact 3", "offset=3\ntransact 3\nwrite 7 p key=x tombstone tx=7 offset=2\ntransact 7 info",
		}, Lost},
		"unknown commit is later":     {[]string{readX, "", lastWrite, "write 6 p key=x tombstone tx=6 offset=9\ntransact 6 info"}, Lost},
		"lost key without a job yet":  {[]string{lastWrite, "publish 6 p key=z offset=7", "deliver 4 a", "left a count=2"}, Lost},
		"lost key that was once read": {[]string{lastWrite, lastWrite + "\n5: assign p\n5: read 6 p key=z offset=7"}, Lost},
		"feed overtaken":              {omit("deliver 1 a"), Lost},

		"resurrected key": {[]string{readX, readY + readX}, Resurrected},
		"aborted read":    {[]string{readX, readX + "\n4: read 5 p key=x tombstone offset=5"}, Aborted},
		"wrong key":       {[]string{readX, "4: read 1 p key=w offset=0\n" + readX}, Phantom},
		"empty value":     {[]string{readX, readX + "\n4: read 4 p key=y offset=4"}, Phantom},

		"no compaction": {[]string{readX, readOldX + readY + readX + readTombstone}, "no read shows that compaction"},
		"only slow reads": {
			[]string{"3: end", "wait 1s\n3: end", "4: end", "wait 1s\n4: end"}, "no read took less than 1s",
		},
	})
}
