// Package cron computes when a schedule runs.
//
// The library github.com/gdgvda/cron matches the five fields of an expression. It is used only in
// UTC, on times that stand for the numbers on a wall clock. This package maps those numbers to the
// schedule's time zone:
//
//   - A time that a clock change skips runs once, at the end of the gap.
//   - A time that a clock change repeats runs the first time only.
//   - An expression that matches every hour follows real time instead. It runs in both passes of a
//     repeated hour, and does not make up for a skipped one.
//
// Where the dialects of cron disagree, an expression means what it means in Kubernetes. This
// package alone decides which expressions get a warning (Plan.Warnings) or are refused for a new
// schedule (Plan.CheckNew).
//
// All functions are pure, except that Parse reads zone data. Start reading at Parse and Plan.Next.
package cron
