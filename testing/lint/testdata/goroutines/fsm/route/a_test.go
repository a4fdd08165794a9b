package route

func helper() {
	go helper()
}
