package store

func helper() {
	go helper() // want "TestConcurrent"
}
