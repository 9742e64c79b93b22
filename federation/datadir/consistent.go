package datadir

import (
	"bytes"
	"fmt"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// CheckConsistent rejects a data directory that mixes the files of several replicas. The key, the certificate
// and the disk ID must match replica.json.
func (d Dir) CheckConsistent(info ReplicaInfo, keys Keys) error {
	self := info.Replica
	mixed := func(what, found string) error {
		return fmt.Errorf("data directory %s: %s is %s, but replica.json describes replica %s of region %s of %s; check that the right directory or volume is mounted here; if replica.json was edited, undo that (only its addresses and zone can change); if parts of another replica were copied, restore the whole directory; only if there is no copy, move it away and join again",
			d, what, found, self.Name, self.Region, info.TrustDomain)
	}
	spki, err := keys.Source.SPKI()
	if err != nil {
		return err
	}
	want := identity.ReplicaID(info.TrustDomain, self.Region, self.Name)
	if id, err := keys.Source.ID(); err == nil && id != want {
		return mixed("the certificate in identity/", "of "+id.String())
	}
	if !bytes.Equal(spki, self.PublicKey) {
		return mixed("the key in identity/", "another replica's")
	}
	disk, err := d.DiskID()
	if err != nil {
		return err
	}
	if disk != self.DiskID {
		return mixed("disk-id", disk)
	}
	return nil
}

// CheckRegion rejects a Raft log that belongs to another region than replica.json names. At epoch 0 it has no region yet.
func (d Dir) CheckRegion(info ReplicaInfo, about state.About) error {
	if about.Epoch != 0 && (about.Region != info.Replica.Region || about.TrustDomain != info.TrustDomain) {
		return fmt.Errorf("data directory %s: the Raft log is of region %s of %s, but the replica belongs to region %s of %s; check that the right directory or volume is mounted here; if one of them was copied, restore the whole directory; only if there is no copy, move it away and join again",
			d, about.Region, about.TrustDomain, info.Replica.Region, info.TrustDomain)
	}
	return nil
}
