package broker

import (
	"testing"
	"testing/synctest"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestA(t *testing.T) {
	synctest.Test(t, func(*testing.T) {}) // want "call faketime.Test"
	faketime.Test(t, func(*testing.T) { synctest.Wait() })
}
