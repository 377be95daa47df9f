using System.Buffers.Binary;
using System.Reflection;
using System.Reflection.Emit;

namespace Primacy.Tests.Tidy;

/// <summary>A use of one type of an assembly by another.</summary>
sealed record TypeReference(Type From, string FromFolder, Type To, string ToFolder);

/// <summary>
/// Reads which types of an assembly use which, from signatures and method bodies. Constants are not seen, since the
/// compiler copies their values.
/// </summary>
static class TypeReferences
{
    const BindingFlags Declared =
        BindingFlags.Public
        | BindingFlags.NonPublic
        | BindingFlags.Static
        | BindingFlags.Instance
        | BindingFlags.DeclaredOnly;

    static readonly Dictionary<short, OpCode> OpCodesByValue = typeof(OpCodes)
        .GetFields()
        .Select(field => (OpCode)field.GetValue(null)!)
        .ToDictionary(code => code.Value);

    /// <summary>Returns the references between different folders below a root namespace.</summary>
    public static IEnumerable<TypeReference> In(Assembly assembly, string root) =>
        from type in assembly.GetTypes()
        let fromFolder = Folder(type, root)
        where fromFolder is not null
        from used in Used(type).SelectMany(Parts).Where(used => used.Assembly == assembly).Distinct()
        let toFolder = Folder(used, root)
        where toFolder is not null && toFolder != fromFolder
        select new TypeReference(Outermost(type), fromFolder, Outermost(used), toFolder);

    /// <summary>Returns the types that each top-level type of an assembly uses, also those of others.</summary>
    public static IEnumerable<(Type From, Type To)> All(Assembly assembly) =>
        assembly
            .GetTypes()
            .SelectMany(type => Used(type).SelectMany(Parts).Select(used => (Outermost(type), Outermost(used))))
            .Distinct();

    static string? Folder(Type type, string root)
    {
        var space = Outermost(type).Namespace ?? "";
        return space.StartsWith($"{root}.", StringComparison.Ordinal) ? space[(root.Length + 1)..].Split('.')[0] : null;
    }

    static Type Outermost(Type type) => type.DeclaringType is { } outer ? Outermost(outer) : type;

    static IEnumerable<Type> Used(Type type) =>
        type.GetInterfaces()
            .Append(type.BaseType ?? typeof(object))
            .Concat(type.GetFields(Declared).Select(field => field.FieldType))
            .Concat(type.GetMethods(Declared).Select(method => method.ReturnType))
            .Concat(type.GetMethods(Declared).Concat<MethodBase>(type.GetConstructors(Declared)).SelectMany(UsedBy));

    static IEnumerable<Type> UsedBy(MethodBase method)
    {
        var parameters = method.GetParameters().Select(parameter => parameter.ParameterType);
        if (method.GetMethodBody() is not { } body)
            return parameters;
        var typeArguments = method.DeclaringType!.GetGenericArguments();
        var methodArguments = method.IsGenericMethod ? method.GetGenericArguments() : [];
        return parameters
            .Concat(body.LocalVariables.Select(local => local.LocalType))
            .Concat(
                Tokens(body.GetILAsByteArray()!)
                    .Select(token => method.Module.ResolveMember(token, typeArguments, methodArguments))
                    .SelectMany(MentionedBy)
            );
    }

    static IEnumerable<Type> MentionedBy(MemberInfo? member) =>
        member switch
        {
            Type type => [type],
            MethodInfo { IsGenericMethod: true } method => [method.DeclaringType!, .. method.GetGenericArguments()],
            { DeclaringType: { } type } => [type],
            _ => [],
        };

    /// <summary>A generic type, an array or a reference counts for the types that it is made of.</summary>
    static IEnumerable<Type> Parts(Type type) =>
        type.HasElementType ? Parts(type.GetElementType()!)
        : type.IsConstructedGenericType
            ? type.GetGenericArguments().SelectMany(Parts).Append(type.GetGenericTypeDefinition())
        : [type];

    /// <summary>Returns the metadata tokens of members that the instructions of a method body name.</summary>
    static IEnumerable<int> Tokens(byte[] code)
    {
        for (var at = 0; at < code.Length; )
        {
            short value = code[at++];
            if (value == 0xFE)
                value = unchecked((short)(0xFE00 | code[at++]));
            var operand = OpCodesByValue[value].OperandType;
            if (
                operand
                is OperandType.InlineField
                    or OperandType.InlineMethod
                    or OperandType.InlineTok
                    or OperandType.InlineType
            )
                yield return BinaryPrimitives.ReadInt32LittleEndian(code.AsSpan(at));
            at += operand switch
            {
                OperandType.InlineNone => 0,
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
                OperandType.InlineVar => 2,
                OperandType.InlineI8 or OperandType.InlineR => 8,
                OperandType.InlineSwitch => 4 + (4 * BinaryPrimitives.ReadInt32LittleEndian(code.AsSpan(at))),
                _ => 4,
            };
        }
    }
}
