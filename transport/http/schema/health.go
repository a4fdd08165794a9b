package schema

// HealthCheck is the result of a health check.
type HealthCheck struct {
	Status    string                `json:"status"`                              // `ok` or `failed`
	Reason    string                `json:"reason,omitempty"`                    // why the check has failed, or does not apply
	Alarms    []Alarm               `json:"alarms,omitempty"`                    // the alarms that are raised
	Queues    []Table               `json:"queues,omitempty"`                    // empty, if the node is needed for the quorum
	Missing   any                   `json:"missing,omitempty" type:"int|string"` // the port or protocol that has no listener
	Ports     []int                 `json:"ports,omitempty"`                     // the ports that have one
	Protocols []string              `json:"protocols,omitempty"`                 // the protocols that have one
	Port      *int                  `json:"port,omitempty"`                      // the port that was found
	Protocol  string                `json:"protocol,omitempty"`                  // the protocol that was found
	Expired   []ExpiringCertificate `json:"expired,omitempty"`                   // the certificates that fail the check
}

// Alarm is a resource alarm of a node.
type Alarm struct {
	Node        string `json:"node"`                   // the node's name
	Resource    string `json:"resource"`               // `memory` or `disk`
	FreeBytes   *int64 `json:"free_bytes,omitempty"`   // how much is free
	NeededBytes *int64 `json:"needed_bytes,omitempty"` // how much must be free for publishers to resume
}

// ExpiringCertificate describes the certificates of a listener that expire soon or are unreadable.
type ExpiringCertificate struct {
	Node       string `json:"node"`       // the node's name
	Protocol   string `json:"protocol"`   // the listener's protocol
	Interface  string `json:"interface"`  // its address
	Port       int    `json:"port"`       // its port
	Certfile   string `json:"certfile"`   // the path of its certificate
	Cacertfile string `json:"cacertfile"` // the path of its certificate authorities
	// The times in UTC at which certificates in `certfile` expire, or an object with an `error`.
	CertfileExpiresOn   any `json:"certfile_expires_on" type:"[]string|Table"`
	CacertfileExpiresOn any `json:"cacertfile_expires_on" type:"[]string|Table"` // the same for `cacertfile`
}

// Readiness says whether a node can serve clients.
type Readiness struct {
	Reason   string `json:"reason,omitempty"`   // why the node is not ready
	Status   string `json:"status"`             // `ready` or `not ready`
	Inactive string `json:"inactive,omitempty"` // `standby` or `fenced`, on such a node
	Starting bool   `json:"starting,omitempty"` // true while the node loads its data
}
