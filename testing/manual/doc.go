// Package manual types what the manual (README.md and docs) tells people to type, as it stands, and fails where that does not work. It needs Linux.
//
// Each page has a cluster of its own on the standard ports: the test starts itself again in a network of its own, with an /etc that is a copy (world_linux_test.go). There
// the blocks of a page are gone through in their order (typist_linux_test.go):
//
//	sh        is run as a script, which must end with 0
//	console   is typed command by command. What it shows must come, but for numbers, times and names that are drawn. A command that goes on keeps its terminal
//	python    is run
//	go        a whole program is kept as main.go; parts of programs are the matter of client/docs_test.go
//
// What a page takes for granted, such as jobs that have failed, is made in scenes_linux_test.go. To run one page: go test ./testing/manual -run 'TestPages/docs/client.md'.
//
// The pages on installing need whole machines. With the build tag root, TestInstall… boot some in that network (host_linux_test.go) and pick the commands from the pages
// (guide_linux_test.go): make test-install.
package manual
