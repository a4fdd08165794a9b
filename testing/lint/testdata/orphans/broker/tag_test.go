//go:build slow

package broker

func TestMain() {}

func Testimony() {}

func (fixture) TestMethod() {}

func FuzzDecoder() {} // want "no suite runs FuzzDecoder"

func ExampleOpen() {}

func ExampleClose() { // want "no suite runs ExampleClose"
	println()
	// Output: closed
}
