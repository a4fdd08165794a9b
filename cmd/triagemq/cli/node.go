package cli

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/zonedata"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Node returns the node command, which shows the resources of the nodes.
func Node() Command {
	return Command{
		Name: "node", Args: "COMMAND", Summary: "show the memory, disk space and file descriptors of nodes",
		Commands: []Command{
			{Name: "list", Args: "[flags]", Summary: "list the nodes with their resource use and limits", Run: listNodes},
		},
	}
}

type nodeInfo struct {
	Name         string
	Running      bool
	UptimeMillis int64 `json:"uptime"`
	MemoryUsed   int64 `json:"mem_used"`
	MemoryLimit  int64 `json:"mem_limit"`
	MemoryAlarm  bool  `json:"mem_alarm"`
	DiskFree     int64 `json:"disk_free"`
	DiskLimit    int64 `json:"disk_free_limit"`
	DiskAlarm    bool  `json:"disk_free_alarm"`
	FilesUsed    int   `json:"fd_used"`
	FilesLimit   int   `json:"fd_total"`
	Own          struct {
		ZoneData zonedata.Status `json:"zone_data"`
	} `json:"triagemq"`
}

func listNodes(in *Invocation) error {
	cmd := in.newAPICommand()
	asJSON := cmd.fs.Bool("json", false, "print all fields as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	var raw json.RawMessage
	if err := cmd.Get(in.Context, api.Path("nodes"), &raw); err != nil {
		return err
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, raw)
	}
	var nodes []nodeInfo
	if err := json.Unmarshal(raw, &nodes); err != nil {
		return err
	}
	t := output.NewTable("NODE", "STATE", "UPTIME", "MEMORY/LIMIT", "DISK FREE/LIMIT", "FILES/LIMIT", "ZONE DATA")
	for _, n := range nodes {
		if !n.Running {
			t.Row(n.Name, "unreachable", "", "", "", "", "")
			continue
		}
		t.Row(n.Name, n.state(), output.Duration(time.Duration(n.UptimeMillis)*time.Millisecond),
			fmt.Sprintf("%d/%d MiB", n.MemoryUsed>>20, n.MemoryLimit>>20), fmt.Sprintf("%d/%d MiB", n.DiskFree>>20, n.DiskLimit>>20),
			fmt.Sprintf("%d/%d", n.FilesUsed, n.FilesLimit), zoneDataText(n.Own.ZoneData))
	}
	t.Print(in.Stdout)
	return nil
}

// zoneDataText returns a text such as "2026f (host)", or "" for a node that reports nothing.
func zoneDataText(s zonedata.Status) string {
	if s.Release == "" {
		return ""
	}
	return fmt.Sprintf("%s (%s)", s.Release, s.Source)
}

func (n *nodeInfo) state() string {
	switch {
	case n.MemoryAlarm && n.DiskAlarm:
		return "memory and disk alarms"
	case n.MemoryAlarm:
		return "memory alarm"
	case n.DiskAlarm:
		return "disk alarm"
	}
	return "running"
}
