package servers

import "os"

// idleThread is Python code that starts a thread which does nothing.
const idleThread = `
import threading
threading.Thread(target=threading.Event().wait, daemon=True).start()
`

// DeferCelerySignals makes Debian's Celery 5.2 handle Ctrl-C in its event loop, as Celery 5.6 does.
// It appends idleThread to appFile, so the caller must pass a copy of the application.
//
// In a process with only one thread, Celery 5.2 raises an exception from the signal handler. If the
// worker has read half of an AMQP frame at that moment, it never exits.
func DeferCelerySignals(appFile string) error {
	source, err := os.ReadFile(appFile)
	if err != nil {
		return err
	}
	return os.WriteFile(appFile, append(source, idleThread...), 0o644)
}
