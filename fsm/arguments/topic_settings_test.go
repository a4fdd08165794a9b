package arguments

import "testing"

func TestCheckTopicConfig(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"retention.ms", " -1 ", ""},
		{"retention.ms", "-2", "a whole number from -1"},
		{"segment.bytes", "2147483647", ""},
		{"segment.bytes", "2147483648", "a whole number from 14 to 2147483647"},
		{"preallocate", "True", ""},
		{"preallocate", "FALSE", ""},
		{"preallocate", "yes", "true or false"},
		{"remote.storage.enable", "false", ""},
		{"remote.storage.enable", "true", "only false is supported"},
		{"min.cleanable.dirty.ratio", "1e-2", ""},
		{"min.cleanable.dirty.ratio", "", "must be a number"},
		{"min.cleanable.dirty.ratio", "half", "must be a number"},
		{"message.format.version", "2.8", ""},
		{"cleanup.policy", "compact, delete", ""},
		{"cleanup.policy", "", ""},
		{"cleanup.policy", "compact,archive", "the choices are compact, delete"},
		{"retension.ms", "1", "did you mean retention.ms?"},
	} {
		expectFault(t, c.name+"="+c.value, CheckTopicConfig(tableOf(c.name, c.value)), c.want)
	}
}

// Tools read the settings of a topic and write them back.
func TestDefaultsOfTopicSettingsAreValid(t *testing.T) {
	for _, s := range TopicSettings() {
		expectFault(t, s.Name, CheckTopicConfig(tableOf(s.Name, s.Default)), "")
	}
}
