using System.CommandLine;

namespace Primacy.Cli;

/// <summary>
/// <c>primacy completion SHELL</c> prints a completion script. The script queries the executable, so it knows every
/// command and option of the installed version.
/// </summary>
internal static class CompletionCommand
{
    /// <summary>
    /// Bash splits words at "=", so "--output=js" arrives as three words, of which the last is to be completed.
    /// </summary>
    const string Bash = """
        _primacy() {
            local IFS=$'\n' line="${COMP_LINE:0:COMP_POINT}"
            line="primacy ${line#* }"
            local word="${COMP_WORDS[COMP_CWORD]}"
            [[ $word == "=" || ${COMP_WORDS[COMP_CWORD-1]} == "=" ]] && line="${line%=*} ${line##*=}"
            [[ $word == "=" ]] && word=""
            COMPREPLY=($(compgen -W "$("${COMP_WORDS[0]}" "[suggest:${#line}]" "$line" 2>/dev/null)" -- "$word"))
        }
        complete -o default -F _primacy primacy
        """;

    const string Zsh = """
        #compdef primacy
        _primacy() {
            local -a found
            local line="primacy ${LBUFFER#* }"
            found=("${(@f)$("${words[1]}" "[suggest:${#line}]" "$line" 2>/dev/null)}")
            if [[ -n "${found[*]}" ]]; then compadd -- "${found[@]}"; else _files; fi
        }
        compdef _primacy primacy
        """;

    const string Fish = """
        function __primacy_complete
            set -l line (commandline -cp)
            primacy "[suggest:"(string length -- "$line")"]" "$line" 2>/dev/null
        end
        complete -c primacy -a '(__primacy_complete)'
        """;

    static readonly string[] Shells = ["bash", "zsh", "fish"];

    static readonly Argument<string> Shell = new("SHELL")
    {
        Description = "The shell to print the script for.",
        HelpName = "bash|zsh|fish",
        Validators = { result => AllowedValues.Check("SHELL", result.Tokens, result, Shells) },
        CompletionSources = { Shells },
    };

    const string Examples = """
        source <(primacy completion bash)
            Enable completion in this session. For all: primacy completion bash > /etc/bash_completion.d/primacy
        source <(primacy completion zsh)
            Enable completion in this session. For all, add the line to ~/.zshrc after compinit
        primacy completion fish > ~/.config/fish/completions/primacy.fish
            Enable completion in all sessions.
        """;

    public static Command Create()
    {
        var command = new CliCommand("completion", "Print a shell completion script.", Examples) { Shell };
        command.SetAction(arguments =>
            arguments.InvocationConfiguration.Output.WriteLine(
                arguments.GetRequiredValue(Shell) switch
                {
                    "bash" => Bash,
                    "zsh" => Zsh,
                    _ => Fish,
                }
            )
        );
        return command;
    }
}
