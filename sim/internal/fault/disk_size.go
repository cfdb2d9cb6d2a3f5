package fault

import "time"

// resizeEvery is how often the operator compares the files with the disks.
const resizeEvery = 100 * time.Millisecond

// growDisksToFit is what healing means for Config.Disks. Each disk becomes just large enough for the
// files that exist, so a member still has to free the space of deleted ones by itself.
func (in *Injector) growDisksToFit() {
	if len(in.Config.Disks) == 0 {
		return
	}
	files, bytes := 0, 0
	for _, f := range in.checks.Log.Files {
		if f.Died == 0 {
			files, bytes = files+1, bytes+len(f.Data)
		}
	}
	need := in.Config.DiskFor(files, bytes)
	for _, s := range in.servers {
		s.Disk.Grow(need.Bytes, need.Inodes)
	}
	in.Sim.At(in.Now()+resizeEvery, in.growDisksToFit)
}
