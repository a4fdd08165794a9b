package job

// AsFingerprint sets the bits that mark a UUID of version 8. In the receipt of a message, such a
// UUID is a hash of the job and not its ID.
func (id UUID) AsFingerprint() UUID {
	id = id.AsVersion4()
	id[6] = id[6]&0x0f | 0x80
	return id
}

// IsFingerprint reports whether the UUID has the bits that AsFingerprint sets.
func (id UUID) IsFingerprint() bool { return id == id.AsFingerprint() }
