# Stands in for nixpkgs, whose binary cache CI cannot reach. Python and the libraries are those of the test.
# The phases follow the nixpkgs manual, "buildPythonPackage function": build the wheel, install it, postInstall, check imports.
{
  outputs = { self }:
    let
      host = builtins.fromJSON (builtins.readFile ./host.json);
      genAttrs = names: f: builtins.listToAttrs (map (name: { inherit name; value = f name; }) names);
      build = system: given: derivation {
        inherit system;
        inherit (given) src postInstall pythonImportsCheck;
        name = "${given.pname}-${given.version}";
        builder = "/bin/sh";
        args = [ "-ec" ''
          export PATH=${host.bin}:/usr/bin:/bin PYTHONPATH=$out:${host.libraries}
          cp -r "$src" source; chmod -R u+w source; cd source
          python -m hatchling build -t wheel
          python -m pip install --quiet --no-index --no-deps --no-compile --target "$out" dist/*.whl
          eval "$postInstall"
          cd "$out"
          for module in $pythonImportsCheck; do python -c "import $module"; done
          mv bin wrapped; mkdir bin  # the program keeps its name, as with wrapPythonPrograms
          printf '#!/bin/bash\nPYTHONPATH=%s exec %s "$@"\n' "$PYTHONPATH" "$out/wrapped/sloth" > bin/sloth
          chmod +x bin/sloth
        '' ];
      };
    in
    {
      lib = { inherit genAttrs; };
      legacyPackages = genAttrs [ "x86_64-linux" "aarch64-linux" ] (system: { python312.pkgs.buildPythonApplication = build system; });
    };
}
