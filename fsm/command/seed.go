package command

// Seed is random data from which a cluster derives identifiers that no other cluster issues.
type Seed [32]byte

// AppendSeed appends an ItemSeed, which gives the cluster its Seed. It has no effect if the cluster
// already has one. It needs feature level 6.
func AppendSeed(dst []byte, seed Seed) []byte {
	return endItem(append(beginItem(dst, ItemSeed), seed[:]...), len(dst))
}

func (r *fieldReader) readSeed() *Seed {
	seed := new(Seed)
	copy(seed[:], r.take(len(seed)))
	return seed
}
