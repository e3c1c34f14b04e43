package main

import (
	"cmp"
	"context"
	"os/exec"
	"path/filepath"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/provider"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

type slothProvider struct{}

func (slothProvider) Metadata(_ context.Context, _ provider.MetadataRequest, resp *provider.MetadataResponse) {
	resp.TypeName = "sloth"
}

func (slothProvider) Schema(_ context.Context, _ provider.SchemaRequest, resp *provider.SchemaResponse) {
	resp.Schema = schema.Schema{Attributes: map[string]schema.Attribute{
		"executable": schema.StringAttribute{Optional: true, Description: "The sloth program. Default: `sloth` in PATH."},
		"state":      schema.StringAttribute{Optional: true, Description: "Location of shared records, as for `sloth --state`."},
	}}
}

func (slothProvider) Configure(ctx context.Context, req provider.ConfigureRequest, resp *provider.ConfigureResponse) {
	var config struct {
		Executable types.String `tfsdk:"executable"`
		State      types.String `tfsdk:"state"`
	}
	if resp.Diagnostics.Append(req.Config.Get(ctx, &config)...); resp.Diagnostics.HasError() {
		return
	}
	if !req.Config.Raw.IsFullyKnown() {
		resp.Diagnostics.AddError("The provider's settings are not known yet", "Create what they depend on first, with -target.")
		return
	}
	if config.State.Equal(types.StringValue("")) {
		resp.Diagnostics.AddError("`state` is empty", "Set it to the location of the records, or remove it to keep them on this machine.")
		return
	}
	program, err := exec.LookPath(cmp.Or(config.Executable.ValueString(), "sloth"))
	if err == nil {
		program, err = filepath.Abs(program)
	}
	if err != nil {
		resp.Diagnostics.AddError("sloth not found", err.Error()+"\nInstall sloth, or set `executable` in the provider block.")
		return
	}
	resp.ResourceData = cli{program: program, state: config.State.ValueString()}
}

func (slothProvider) Resources(context.Context) []func() resource.Resource {
	return []func() resource.Resource{func() resource.Resource { return &clusterResource{} }}
}

func (slothProvider) DataSources(context.Context) []func() datasource.DataSource { return nil }
