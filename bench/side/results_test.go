package side

import "testing"

func TestSaveMakesPathsRelative(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := Save("cell.json", Cell{Failed: "open " + dir + "/bin/data: disk full"}); err != nil {
		t.Fatal(err)
	}
	var cell Cell
	if err := Load("cell.json", &cell); err != nil {
		t.Fatal(err)
	}
	if cell.Failed != "open bin/data: disk full" {
		t.Error(cell.Failed)
	}
}
