package store

func helper() {
	go helper()
}
