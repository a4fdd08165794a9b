package fsm

import "github.com/triagemq/triagemq/fsm/command"

func (s *State) decidePauseQueue(ch *channel, c *command.PauseQueue) (*queue, *refusal) {
	return ch.session.queueFor(configure, c.Name)
}

func (s *State) pauseQueue(ch *channel, c *command.PauseQueue, q *queue) {
	if q.paused == c.Resume {
		q.paused = !c.Resume
		s.touch(q)
		s.requestSearch(q)
	}
	ch.reply(s, command.KindPauseQueue, false, Effect{})
}
