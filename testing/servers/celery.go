package servers

import "os"

// idleThread is Python code that starts a thread which does nothing.
const idleThread = `
import threading
threading.Thread(target=threading.Event().wait, daemon=True).start()
`

// DeferCelerySignals changes a copy of a Celery application so that Debian's Celery 5.2 handles
// Ctrl-C in its event loop, as Celery 5.6 does.
//
// Celery 5.2 does that only if the process has a second thread. Otherwise it raises an exception
// from the signal handler. If the worker has read half of an AMQP frame at that moment, it never
// exits.
func DeferCelerySignals(appFile string) error {
	source, err := os.ReadFile(appFile)
	if err != nil {
		return err
	}
	return os.WriteFile(appFile, append(source, idleThread...), 0o644)
}
