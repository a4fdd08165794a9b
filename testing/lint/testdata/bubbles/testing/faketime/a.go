package faketime

import (
	"testing"
	"testing/synctest"
)

func Test(t *testing.T, f func(*testing.T)) { synctest.Test(t, f) }
