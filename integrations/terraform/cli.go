package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/terraform-plugin-framework/diag"
)

// cli runs sloth. Its methods add warnings and errors to diags and report whether they succeeded.
type cli struct {
	program, state string
	directory      string
	specFile       string
	diags          *diag.Diagnostics
	isCreating     bool
}

// notWorking is the exit code of a run that has finished, although an addon or a site does not work.
const notWorking = 4

// envelope is described by sloth/ui/envelope.schema.json.
type envelope struct {
	APIVersion string
	Data       json.RawMessage
	Warnings   []string
	Errors     []struct{ Code, Summary, Detail, Where, Hint string }
}

func (c cli) run(ctx context.Context, data any, args ...string) bool {
	cmd := exec.CommandContext(ctx, c.program, append(args, "--output", "json")...)
	cmd.Dir = c.directory
	if c.state != "" {
		cmd.Env = append(cmd.Environ(), "SLOTH_STATE="+c.state)
	}
	// After one interrupt sloth finishes its steps and unlocks; a second one aborts them. Keep the terminal's away from it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, exit := cmd.Output()

	var answer envelope
	if json.Unmarshal(stdout, &answer) != nil || answer.APIVersion != "sloth.dev/v1" {
		// Never quote stdout: it may be part of a kubeconfig.
		tail := strings.ToValidUTF8(stderr.String()[max(0, stderr.Len()-2000):], "")
		c.diags.AddError("sloth "+args[0]+" printed no valid result", errors.Join(exit, errors.New(tail)).Error())
		return false
	}
	// An error would taint the new cluster, and the next apply would delete it with its data.
	isTolerated := c.isCreating && cmd.ProcessState.ExitCode() == notWorking
	c.report(answer, isTolerated)
	if len(answer.Errors) > 0 && !isTolerated {
		return false
	}
	return data == nil || c.check("Cannot read the result of sloth "+args[0], json.Unmarshal(answer.Data, data))
}

// withSpec runs a command on a temporary file in the directory: sloth looks for sloth.lock and addons next to the spec.
func (c cli) withSpec(ctx context.Context, spec string, data any, args ...string) bool {
	file, err := os.CreateTemp(c.directory, ".sloth-*.yaml")
	if err == nil {
		defer os.Remove(file.Name())
		c.specFile = filepath.Base(file.Name())
		_, err = file.WriteString(spec)
		err = errors.Join(err, file.Close())
	}
	return c.check("Cannot write to `directory`", err) && c.run(ctx, data, append(args, "--file", c.specFile)...)
}

func (c cli) report(answer envelope, isTolerated bool) {
	names := strings.NewReplacer()
	if c.specFile != "" {
		names = strings.NewReplacer("sloth up -f "+c.specFile, "terraform apply", c.specFile, "SPEC")
	}
	for _, warning := range answer.Warnings {
		c.diags.AddWarning(names.Replace(warning), "")
	}
	add := c.diags.AddError
	if isTolerated {
		add = c.diags.AddWarning
	}
	for _, e := range answer.Errors {
		detail := fmt.Sprintf("%s\n\nNext: %s\nMore: sloth explain %s", strings.TrimSpace(e.Where+"\n"+e.Detail), e.Hint, e.Code)
		add(names.Replace(e.Summary), names.Replace(strings.TrimSpace(detail)))
	}
}

func (c cli) check(summary string, err error) bool {
	if err != nil {
		c.diags.AddError(summary, err.Error())
	}
	return err == nil
}

// upWithSavedPlan applies a spec that sloth accepts only from a saved plan, such as one that takes back a colleague's edit.
func (c cli) upWithSavedPlan(ctx context.Context, spec string, up []string) bool {
	directory, err := os.MkdirTemp("", "sloth-plan-")
	if !c.check("Cannot create a temporary directory", err) {
		return false
	}
	defer os.RemoveAll(directory)
	file := filepath.Join(directory, "change.plan")
	return c.withSpec(ctx, spec, nil, "plan", "--out", file) && c.withSpec(ctx, spec, nil, append(up, file)...)
}

// failedWith reports whether sloth failed with this error code.
func failedWith(diags diag.Diagnostics, code string) bool {
	return slices.ContainsFunc(diags, func(d diag.Diagnostic) bool { return strings.HasSuffix(d.Detail(), " "+code) })
}
