<!-- The compiler keeps the entry point of every assembly. That of primacy would link in the whole service. -->
<linker>
    <assembly fullname="primacy">
        <type fullname="Program">
            <method signature="System.Int32 &lt;Main&gt;(System.String[])" body="remove" />
        </type>
    </assembly>
</linker>
