package pipeline

// laneList is a first-in, first-out list of lanes (the connections' command queues). A lane is in
// at most one list. The zero value is empty.
type laneList struct {
	front, back  *Lane
	pendingBytes int // total of the lanes in the list
}

func (list *laneList) pushBack(l *Lane) {
	l.list, l.next = list, nil
	if list.front == nil {
		list.front = l
	} else {
		list.back.next = l
	}
	list.back = l
	list.pendingBytes += l.pendingBytes()
}

// remove takes a lane out of the list. That is fastest for the front lane.
func (list *laneList) remove(l *Lane) {
	var before *Lane
	link := &list.front
	for *link != l {
		before, link = *link, &(*link).next
	}
	*link = l.next
	if list.back == l {
		list.back = before
	}
	list.pendingBytes -= l.pendingBytes()
	l.list, l.next = nil, nil
}
