package node

import "github.com/triagemq/triagemq/cmd/triagemq/flags"

// FlagGroups assigns every flag of "triagemq server" to a heading. The help text and the
// configuration reference both use it.
func FlagGroups() []flags.Group {
	return []flags.Group{
		flags.NewGroup("Node", "config node-id data-dir"),
		flags.NewGroup("Listeners", "amqp-addr amqps-addr http-addr https-addr sqs-addr sqs-tls-addr sqs-drain "+
			"advertise-host"),
		flags.NewGroup("Kafka", "kafka-addr kafka-tls-addr kafka-advertise kafka-tls-advertise kafka-vhost "+
			"kafka-partitions"),
		flags.NewGroup("TLS", "tls-cert tls-key tls-ca tls-login-from"),
		flags.NewGroup("Users and definitions", "default-user default-pass anonymous-user load-definitions"),
		OAuthFlagGroup(),
		flags.NewGroup("Clustering", "peer-addr gossip-addr peer-advertise-host join bootstrap-expect "+
			"dead-server-after"),
		flags.NewGroup("Sites and standbys", "site zone standby-log-size"),
		flags.NewGroup("Security between nodes", "cluster-secret-file peer-tls-cert peer-tls-key peer-tls-ca peer-tls-name"),
		flags.NewGroup("Memory and disk", "memory-watermark offload-after disk-free-low log-store stream-replay-rate compaction-rate"),
		flags.NewGroup("Backups", "backup-to backup-every backup-keep backup-recipient"),
		flags.NewGroup("Failure detection and recovery", "heartbeat-timeout election-timeout lease-timeout log-write-bound on-damage "+
			"skip-entry repair-mode"),
		flags.NewGroup("Logging and profiling", "log-level log-format trace-url pprof"),
	}
}

// OAuthFlagGroup returns the group of the flags that OAuthConfig.Register adds.
func OAuthFlagGroup() flags.Group {
	return flags.NewGroup("Token logins", "oauth-issuer oauth-audience oauth-audience-claim oauth-ignore-scope "+
		"oauth-user-claims oauth-client-id oauth-client-secret-file oauth-login-scopes")
}
