package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

const (
	// delayerFlag is the first argument of a delayer. It looks like a flag so that a program that
	// does not call RunIfDelayer exits with an error.
	delayerFlag = "-harness-delayer"
	// delayerFormat is the format of the second argument. The durations are in nanoseconds.
	delayerFormat = "queue=%d,least=%d,jitter=%d"
	// delayerQueueFD is the descriptor of the netlink socket in a delayer.
	delayerQueueFD = 3
	// delayerReady is the byte that a delayer prints before it reads the queue.
	delayerReady = 0
	// delayerStartMax limits the wait for that byte.
	delayerStartMax = time.Minute
)

// delayer is a child process that runs a packetDelayer. It is a separate process because the parent
// is busy with clients and simulated disks. In the parent, waiting for a CPU would often stretch an
// 80 ms round trip beyond the leader's lease. The kernel schedules a mostly idle process promptly.
type delayer struct {
	cmd    *exec.Cmd
	exited chan struct{} // closed when cmd.ProcessState is set
}

// startDelayer runs a copy of this program as the delayer of a netfilter queue, and waits until it
// is ready.
func startDelayer(namespace string, number uint8, latency Latency) (*delayer, error) {
	queue, err := bindQueue(namespace, number)
	if err != nil {
		return nil, err
	}
	defer queue.Close()
	settings := fmt.Sprintf(delayerFormat, number, latency.Least, latency.Jitter)
	cmd := exec.Command("/proc/self/exe", delayerFlag, settings)
	cmd.ExtraFiles, cmd.Stderr, cmd.SysProcAttr = []*os.File{queue}, os.Stderr, ownSession()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("starting the packet delayer: %w", err)
	}
	// If the program does not call RunIfDelayer, the child might run forever and print nothing.
	timeout := time.AfterFunc(delayerStartMax, func() { _ = cmd.Process.Kill() })
	var first [1]byte
	_, err = stdout.Read(first[:])
	timeout.Stop()
	d := &delayer{cmd: cmd, exited: make(chan struct{})}
	go func() {
		defer close(d.exited)
		_ = cmd.Wait() // close reports an early exit.
	}()
	if err != nil || first[0] != delayerReady {
		_ = d.close()
		return nil, errors.New("the packet delayer did not start; main or TestMain must call harness.RunIfDelayer")
	}
	return d, nil
}

// close kills the process, which closes the queue. The kernel drops the packets that are still
// delayed, and TCP retransmits them. close returns an error if the process had already exited,
// because packets have then passed without a delay.
func (d *delayer) close() error {
	err := d.cmd.Process.Kill()
	<-d.exited
	if err != nil {
		return fmt.Errorf("the packet delayer exited early: %v", d.cmd.ProcessState)
	}
	return nil
}

// RunIfDelayer must be called at the start of main or TestMain in a program that uses Network.Delay
// or Link.Delay. If one of them started this process, it delays packets and never returns.
// Otherwise it does nothing.
func RunIfDelayer() {
	if len(os.Args) != 3 || os.Args[1] != delayerFlag {
		return
	}
	fmt.Fprintln(os.Stderr, "the packet delayer failed:", runDelayer(os.Args[2]))
	os.Exit(1)
}

func runDelayer(settings string) error {
	var d packetDelayer
	_, err := fmt.Sscanf(settings, delayerFormat, &d.number, &d.latency.Least, &d.latency.Jitter)
	if err != nil {
		return err
	}
	d.queue = os.NewFile(delayerQueueFD, "nfnetlink_queue")
	if _, err := os.Stdout.Write([]byte{delayerReady}); err != nil {
		return err
	}
	return d.run()
}
