{
  description = "sloth: one YAML file, one highly available Kubernetes cluster";

  inputs.nixpkgs.url = "github:NixOS/nixpkgs/nixos-unstable";

  outputs = { self, nixpkgs }:
    let
      systems = [ "x86_64-linux" "aarch64-linux" "aarch64-darwin" ];
      each = f: nixpkgs.lib.genAttrs systems (system: f nixpkgs.legacyPackages.${system});
      python = pkgs: pkgs.python312;
      project = (builtins.fromTOML (builtins.readFile ./pyproject.toml)).project;
      version = builtins.head (builtins.match ".*__version__ = \"([^\"]+)\".*" (builtins.readFile ./sloth/__init__.py));
      name = requirement: builtins.head (builtins.match "([A-Za-z0-9._-]+).*" requirement);
      libraries = project.dependencies ++ project.optional-dependencies.web;  # pip cannot add an extra to the store
      # By name, because a library can have one requirement for each platform.
      needs = ps: map (library: ps.${library}) (builtins.attrNames (builtins.groupBy name libraries));
    in
    {
      packages = each (pkgs: {
        default = (python pkgs).pkgs.buildPythonApplication {
          pname = project.name;
          inherit version;
          pyproject = true;
          src = self;
          build-system = [ (python pkgs).pkgs.hatchling ];
          dependencies = needs (python pkgs).pkgs;
          # nixpkgs moves at its own pace; the wheel's pins are checked by the project's own lock file.
          pythonRelaxDeps = true;
          postInstall = "python -m tools.release.manual $out/share";  # man pages and shell completion
          pythonImportsCheck = [ "sloth" "sloth.registry" "sloth.cli.main" "sloth.kube" "sloth.web.startup" ];
          meta.mainProgram = "sloth";  # for `nix run`
        };
      });

      devShells = each (pkgs: {
        default = pkgs.mkShell {
          packages = [
            ((python pkgs).withPackages (ps: needs ps ++ [ ps.pytest ps.hypothesis ps.mypy ]))
            pkgs.ruff
            pkgs.uv
            pkgs.go
            pkgs.docker-client
            pkgs.kubectl
            pkgs.pulumi
          ];
        };
      });
    };
}
