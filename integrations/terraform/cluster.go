package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

type clusterResource struct{ cli cli }

func (r *clusterResource) Configure(_ context.Context, req resource.ConfigureRequest, _ *resource.ConfigureResponse) {
	r.cli, _ = req.ProviderData.(cli) // nil during validation
}

func (r *clusterResource) sloth(c cluster, diags *diag.Diagnostics) cli {
	sloth := r.cli
	sloth.directory, sloth.diags = c.Directory.ValueString(), diags
	return sloth
}

func (r *clusterResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	var state cluster
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	sloth, name := r.sloth(state, &resp.Diagnostics), state.Name.ValueString()
	if exists, _ := sloth.exists(ctx, name); exists {
		resp.Diagnostics.AddError("Cluster "+name+" already exists", "To manage it here: terraform import ADDRESS "+name)
	}
	if resp.Diagnostics.HasError() {
		return
	}
	creating := sloth
	creating.isCreating = true
	complete := creating.withSpec(ctx, state.Spec.ValueString(), nil, "up")
	ctx = context.WithoutCancel(ctx) // machines may exist now, and Terraform must learn of them even after Ctrl-C
	if !complete {
		if failedWith(resp.Diagnostics, "state/locked") {
			return // the cluster belongs to whoever holds the lock
		}
		if exists, ok := sloth.exists(ctx, name); ok && !exists {
			return
		}
		resp.Diagnostics.AddWarning("Cluster "+name+" is incomplete",
			"The next apply deletes and recreates it. To continue instead, first run: terraform untaint ADDRESS")
	}
	state.Nodes, state.Kubeconfig = stringSet(nil), types.StringNull()
	state.refresh(ctx, sloth)
	resp.Diagnostics.Append(resp.State.Set(ctx, state)...)
}

func (r *clusterResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	var state cluster
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	sloth, name := r.sloth(state, &resp.Diagnostics), state.Name.ValueString()
	if exists, ok := sloth.exists(ctx, name); ok && !exists {
		// Not RemoveResource: on a new CI runner the record is missing while the machines still run and cost money.
		resp.Diagnostics.AddError("Record of cluster "+name+" not found",
			"If the cluster still runs, set the provider's `state` to the location of its record.\n"+
				"If it was deleted: terraform state rm ADDRESS")
	}
	if resp.Diagnostics.HasError() || !state.refresh(ctx, sloth) {
		return
	}
	state.Drift = stringSet(r.drift(ctx, state, &resp.Diagnostics))
	resp.Diagnostics.Append(resp.State.Set(ctx, state)...)
}

func (r *clusterResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	var prior, plan cluster
	resp.Diagnostics.Append(req.State.Get(ctx, &prior)...)
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	sloth := r.sloth(plan, &resp.Diagnostics)
	current, _ := sloth.record(ctx, prior.Name.ValueString())
	shown := slices.Concat(prior.Nodes.Elements(), plan.Nodes.Elements())
	for _, node := range current.nodes() {
		if !slices.ContainsFunc(shown, types.StringValue(node).Equal) {
			resp.Diagnostics.AddError("The plan is outdated", fmt.Sprintf("Node %s was added since, and would be deleted. Plan again.", node))
		}
	}
	args := []string{"up"}
	if !plan.Nodes.IsUnknown() {
		args = append(args, "--yes") // only a plan that lists the nodes confirms their removal
		if plan.LoseVolumes.ValueBool() {
			args = append(args, "--allow-data-loss")
		}
	}
	if resp.Diagnostics.HasError() {
		return
	}
	var attempt diag.Diagnostics
	applied := r.sloth(plan, &attempt).withSpec(ctx, plan.Spec.ValueString(), nil, args...)
	// sloth takes the temporary file for a second project if it has last applied the cluster from another file.
	needsPlan := failedWith(attempt, "state/outdated-spec") || failedWith(attempt, "usage/other-cluster")
	if needsPlan && !plan.Nodes.IsUnknown() { // Terraform's plan has shown the change
		applied = sloth.upWithSavedPlan(ctx, plan.Spec.ValueString(), args)
	} else {
		resp.Diagnostics.Append(attempt...)
	}
	if !applied {
		return
	}
	state := plan
	if !state.refresh(context.WithoutCancel(ctx), sloth) {
		return
	}
	if !plan.Kubeconfig.IsUnknown() && !plan.Kubeconfig.Equal(state.Kubeconfig) {
		state.Kubeconfig = plan.Kubeconfig // Terraform rejects a result that differs from the plan
		resp.Diagnostics.AddWarning("The kubeconfig has changed", "Run `terraform apply` again to pass it on.")
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, state)...)
}

func (r *clusterResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state cluster
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	var result struct{ Left []string }
	r.sloth(state, &resp.Diagnostics).run(ctx, &result, "down", "--yes", "--cluster="+state.Name.ValueString())
	for _, left := range result.Left {
		resp.Diagnostics.AddWarning("Not deleted: "+left, "It may still be billed.")
	}
}

func (r *clusterResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	resource.ImportStatePassthroughID(ctx, path.Root("name"), req, resp)
	resp.Diagnostics.Append(resp.State.SetAttribute(ctx, path.Root("directory"), ".")...)
}

// refresh reads nodes and kubeconfig from the record, and after an import the spec.
func (c *cluster) refresh(ctx context.Context, sloth cli) bool {
	found, ok := sloth.record(ctx, c.Name.ValueString())
	var access struct{ Kubeconfig *string }
	if !ok || found.Kubeconfig != nil && !sloth.run(ctx, &access, "kubeconfig", "--cluster="+c.Name.ValueString()) {
		return false
	}
	c.Nodes, c.Kubeconfig = stringSet(found.nodes()), types.StringPointerValue(access.Kubeconfig)
	if c.Spec.IsNull() {
		c.Spec = types.StringValue(string(found.Document))
	}
	return true
}
