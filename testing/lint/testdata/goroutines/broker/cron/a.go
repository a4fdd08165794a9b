package cron

func next() {
	go next() // want "TestConcurrent"
}
