package triagemq

import (
	_ "embed"

	_ "github.com/triagemq/triagemq/fsm" // want "must not import"
)
