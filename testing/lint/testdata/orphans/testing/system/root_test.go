//go:build root

package system

func TestRootDisk() {}

func TestSmallNode() {} // want "no suite runs TestSmallNode"

func TestHAWithTheWrongTag() {} // want "no suite runs TestHAWithTheWrongTag"
