package broker

func TestPlain() {}
